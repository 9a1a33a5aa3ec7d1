import ZooKeeper
import _ZooKeeperMutex

/// Performs the ``AvailabilityCheck`` of a call that does not wait.
extension MachineDriver {
    func enterQueueUnlessBusy(in session: Session) {
        guard ticket.plan.onlyIfAvailable, expectsBusyQueue(in: session) else { return enterQueue(in: session) }
        session.batchRequests { checkAvailability(in: session) }
    }

    /// Remembers whether a call that does not wait has found its queue busy, so that the session's next such calls can
    /// read that queue before they enter it.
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

    /// Returns whether a call that does not wait should read its queues before it enters them.
    private func expectsBusyQueue(in session: Session) -> Bool {
        // During a shutdown, the call enters, so that it reports the shutdown and not a busy lock.
        if client.isShuttingDown { return false }
        if configuration.expectsBusyQueue { return true }
        // A caller with an `onPosition` handler expects a position, which only a znode has. A contender that tasks
        // share always has that handler, even if none of the tasks has one.
        let callerExpectsPosition = ticket.onPosition != nil && configuration.turns == nil
        if callerExpectsPosition { return false }
        let now = Uptime.now
        return session.services.availability.withLock { recent in
            (0..<queueCount).contains { recent.busyQueues.contains(busyQueue($0), at: now) }
        }
    }

    /// For a call that does not wait, reads whether the queues are busy, and then rejects the call or enters them. In a
    /// busy queue, the call's znode would only make the next such call fail too.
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
            // The requests can time out just before the call's own timer fires, which then ends the call.
            case .enter where ticket.plan.hasExpired: break
            // During a shutdown, a rejected call enters too, so that it reports the shutdown and not a busy lock.
            case .reject, .enter: enterQueue(in: session)
            case nil: break
            }
        }
        @Sendable func send(_ query: AvailabilityCheck.Query) {
            guard case .list(let queue) = query else {
                // These requests can outlast the call, which the session then no longer counts. They therefore time out
                // even in a backlog, where nothing else would limit their number.
                let deadline = RequestDeadline.firm(after: client.configuration.requestTimeout)
                return session.submit(initial.request(for: query), deadline: deadline) { result in
                    let expiry = Uptime.now + session.timeout
                    step { $0.handle(result, of: query, &$1, until: expiry) }
                }
            }
            // A listing that kept its place in a backlog would retain all the calls that end meanwhile.
            let listings = session.hasRequestBacklog ? services.firmListings : services.listings
            listings.list(path(ofQueue: queue), in: session, within: client.configuration.requestTimeout) {
                let listing = try? self.read($0.get(), in: session)
                step { $0.handle(listing, ofQueue: queue, $1, at: .now) }
            }
        }
        initial.queries.forEach(send)
    }
}
