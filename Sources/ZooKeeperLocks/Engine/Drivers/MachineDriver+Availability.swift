import ZooKeeper
import _ZooKeeperMutex

/// Performs the ``AvailabilityCheck`` of a call that does not wait.
extension MachineDriver {
    func enterQueueUnlessBusy(in session: Session) {
        guard ticket.plan.onlyIfAvailable, expectsBusyQueue(in: session) else { return enterQueue(in: session) }
        session.batchRequests { checkAvailability(in: session) }
    }

    /// Remembers the outcome of a call that does not wait.
    func recordAvailability(_ outcome: Contender.Outcome) {
        switch outcome {
        case .granted(let grant):
            grant.session.services.availability.withLock {
                for queue in 0..<queueCount { $0.busyQueues.remove(busyQueue(queue)) }
            }
        case .exited(let exit):
            guard exit.reason == .unavailable, let session = ticket.reservation?.session else { return }
            let queue = AvailabilityCheck.History.Queue(pathHash: exit.path.hashValue, claim: lockQueue.policy.claim)
            let expiry = Uptime.now + session.timeout
            session.services.availability.withLock { $0.busyQueues.insert(queue, until: expiry) }
        }
    }

    private func busyQueue(_ queue: Int) -> AvailabilityCheck.History.Queue {
        .init(pathHash: pathHash(ofQueue: queue), claim: lockQueue.policy.claim)
    }

    private func expectsBusyQueue(in session: Session) -> Bool {
        if client.isShuttingDown { return false }
        if configuration.expectsBusyQueue { return true }
        // The caller expects to be notified of its position, which only a znode has. A shared contender has that handler
        // whether or not its tasks do.
        guard ticket.onPosition == nil || configuration.turns != nil else { return false }
        let now = Uptime.now
        return session.services.availability.withLock { recent in
            (0..<queueCount).contains { recent.busyQueues.contains(busyQueue($0), at: now) }
        }
    }

    /// Reads whether the queues are busy, and enters them unless that rejects the call.
    private func checkAvailability(in session: Session) {
        let initial = AvailabilityCheck(
            paths: paths, policy: lockQueue.policy, acl: configuration.acl, stripes: ticket.queues?.stripes)
        let check = Locked(initial)
        let services = session.services
        @Sendable func step(
            _ handle: (inout AvailabilityCheck, inout AvailabilityCheck.History) -> AvailabilityCheck.Action?
        ) {
            switch check.withLock({ check in services.availability.withLock { handle(&check, &$0) } }) {
            case .send(let query): send(query)
            case .reject(let queue, let position) where !client.isShuttingDown: post(.foundBusy(queue: queue, position))
            // During a shutdown, a rejected call enters too, so that it reports the shutdown and not a busy lock.
            case .reject, .enter: enterQueue(in: session)
            case nil: break
            }
        }
        @Sendable func send(_ query: AvailabilityCheck.Query) {
            guard case .list(let queue) = query else {
                // The call has no place in the admission window once it ends, so nothing would limit these requests.
                let deadline = RequestDeadline.firm(after: client.configuration.requestTimeout)
                return session.submit(initial.request(for: query), deadline: deadline) { result in
                    let expiry = Uptime.now + session.timeout
                    step { $0.handle(result, of: query, &$1, until: expiry) }
                }
            }
            // A listing that kept its place in a backlog would retain all the calls that end meanwhile.
            let listings = session.hasRequestBacklog ? services.firmListings : services.listings
            listings.list(path(ofQueue: queue), in: session, within: client.configuration.requestTimeout) {
                let listing = try? $0.get().read { self.shareListing(QueueListing($0), in: services) }
                step { $0.handle(listing, ofQueue: queue, $1, at: .now) }
            }
        }
        initial.queries.forEach(send)
    }
}
