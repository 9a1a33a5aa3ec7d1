import ZooKeeper
import _ZooKeeperMutex

/// A queue that was too busy for a call that does not wait. It may still be free for a call with another claim.
struct BusyQueue: Hashable, Sendable {
    var pathHash: Int
    var claim: Claim
}

/// Keeps calls that do not wait out of a busy queue.
///
/// The znode of such a call stays in the queue for one round trip, and makes the next call fail too. With more than one
/// call per round trip, the lock would never be granted again. After a failure, the session's calls therefore read the
/// queue before they enter it, until one of them gets the lock or none has failed for a session timeout.
extension MachineDriver {
    func enterQueueUnlessBusy(in session: Session) {
        guard ticket.plan.onlyIfAvailable, expectsBusyQueue(in: session) else { return enterQueue(in: session) }
        session.batchRequests { checkAvailability(in: session) }
    }

    /// Remembers the outcome of a call that does not wait.
    func recordAvailability(_ outcome: Contender.Outcome) {
        switch outcome {
        case .granted(let grant):
            grant.session.services.busyQueues.withLock { for queue in 0..<queueCount { $0.remove(busyQueue(queue)) } }
        case .exited(let exit):
            guard exit.reason == .unavailable, let session = ticket.reservation?.session else { return }
            let queue = BusyQueue(pathHash: exit.path.hashValue, claim: lockQueue.policy.claim)
            let expiry = Uptime.now + session.timeout
            session.services.busyQueues.withLock { $0.insert(queue, until: expiry) }
        }
    }

    private func busyQueue(_ queue: Int) -> BusyQueue {
        BusyQueue(pathHash: pathHash(ofQueue: queue), claim: lockQueue.policy.claim)
    }

    private func expectsBusyQueue(in session: Session) -> Bool {
        if client.isShuttingDown { return false }
        if configuration.expectsBusyQueue { return true }
        // The caller expects to be notified of its position, which only a znode has.
        guard ticket.onPosition == nil || configuration.turns != nil else { return false }
        let now = Uptime.now
        return session.services.busyQueues.withLock { recent in
            (0..<queueCount).contains { recent.contains(busyQueue($0), at: now) }
        }
    }

    /// Usually takes one round trip. After an error or in a shutdown, the usual entry retries or reports the cause.
    private func checkAvailability(in session: Session) {
        let (policy, stripes) = (lockQueue.policy, ticket.queues?.stripes)
        let settingsPath = stripes?.path ?? (policy.isSemaphore ? lockQueue.path : nil)
        let check = Locked(AvailabilityCheck(pendingCount: queueCount + (settingsPath == nil ? 1 : 2)))
        let record: @Sendable (AvailabilityCheck.Finding) -> Void = { [self] finding in
            switch check.withLock({ $0.record(finding) }) {
            case .busy(let queue, let position) where !client.isShuttingDown: post(.foundBusy(queue: queue, position))
            case .busy, .nothing, .inconclusive: enterQueue(in: session)
            case nil: break
            }
        }
        session.submit(AvailabilityCheck.barrier(for: paths, acl: configuration.acl), deadline: deadline) {
            record(AvailabilityCheck.finding(ofBarrier: $0))
        }
        if let settingsPath {
            session.submit(.get(settingsPath, watch: nil), deadline: deadline) {
                guard case .success(.data(let data, _)) = $0 else { return record(.inconclusive) }
                let matches =
                    stripes.map { $0.layout == StripeLayout(data) } ?? (ParentData(data).permits == policy.permits)
                record(matches ? .nothing : .inconclusive)
            }
        }
        for (queue, path) in paths.enumerated() {
            session.services.listings.list(path, in: session, within: client.configuration.requestTimeout) {
                let position = try? $0.get().read { self.shareListing(QueueListing($0), in: session.services) }
                    .positionIfBusy(for: policy)
                guard let position else { return record(.nothing) }
                self.checkForTurns(at: position, in: path, session) {
                    record($0 ? .nothing : .busy(queue: queue, position))
                }
            }
        }
    }

    /// Reports whether the call must enter a busy queue after all; see ``AvailabilityCheck/mayBeIdle(_:)``.
    private func checkForTurns(
        at position: QueueView.Ahead, in path: NodePath, _ session: Session, report: @escaping @Sendable (Bool) -> Void
    ) {
        guard AvailabilityCheck.needsRecord(at: position),
            !session.services.strictHolders.withLock({ $0.contains(position.head, at: .now) })
        else { return report(false) }
        session.submit(.get(path.appending(unchecked: position.head), watch: nil), deadline: deadline) {
            let (mayBeIdle, expiry) = (AvailabilityCheck.mayBeIdle($0), Uptime.now + session.timeout)
            if !mayBeIdle { session.services.strictHolders.withLock { $0.insert(position.head, until: expiry) } }
            report(mayBeIdle)
        }
    }
}
