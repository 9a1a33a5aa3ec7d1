import ZooKeeper
import _ZooKeeperMutex

/// Lets free permits pass a waiter that has crashed, and therefore wakes no other.
///
/// In each heartbeat period, the session checks the semaphores for which it waits but has received no listing. One
/// request serves all of a semaphore's waiters, and a listing follows only if the queue has changed.
final class PermitPolling: Sendable {
    private struct State {
        var isScheduled: Bool = false
        /// The path hashes of the semaphores that were listed in this period.
        var listed: Set<Int> = []
        /// The `pzxid` of each semaphore before its latest listing by this object.
        var changes: [Int: Int64] = [:]
    }

    /// Beyond this number of semaphores, each period checks a random sample.
    private static let maximumChecks: Int = 256

    private let state: Locked<State> = Locked(State())

    func recordListing(of pathHash: Int) { state.withLock { if $0.isScheduled { $0.listed.insert(pathHash) } } }

    /// Call this after adding one of the session's ``PermitWaiters``.
    func start(in session: Session) {
        let wasScheduled = state.withLock { exchange(&$0.isScheduled, with: true) }
        guard !wasScheduled else { return }
        TimerThread.shared.schedule(at: .now + session.timeout / 8) { [weak session] in
            if let session { session.services.permitPolling.poll(session) }
        }
    }

    /// Ends a period, and checks the semaphores that had no listing in it. Another period follows while there are
    /// waiters.
    private func poll(_ session: Session) {
        let previous = state.withLock { exchange(&$0, with: State()) }
        let waiters = session.services.permitWaiters.entries.withLock { Array($0.values) }
        guard !waiters.isEmpty else { return }
        start(in: session)
        guard session.connectionStatus == .connected else { return }

        let driversByPath = Dictionary(grouping: waiters.map(\.driver), by: \.lockQueue.pathHash)
        // The first waiter watches the whole queue, and shares its listings.
        let quiet = driversByPath.filter { hash, drivers in
            !previous.listed.contains(hash) && !drivers.contains(where: \.isNextInLine)
        }
        // Forget the `pzxid` of the semaphores that need no check.
        state.withLock { $0.changes = previous.changes.filter { quiet[$0.key] != nil } }
        for (hash, drivers) in quiet.shuffled().prefix(Self.maximumChecks) {
            check(drivers[0].lockQueue, changedSince: previous.changes[hash], in: session)
        }
    }

    /// Lists a semaphore for its waiters, unless the `pzxid` of its path shows that no contender has joined or left.
    ///
    /// - Parameter knownPzxid: The value before the previous check's listing, or `nil` if there was none.
    private func check(_ queue: LockQueue, changedSince knownPzxid: Int64?, in session: Session) {
        let services = session.services
        let limit = queue.client.configuration.requestTimeout
        session.submit(.exists(queue.path, watch: nil), deadline: .firm(after: limit)) { [self] result in
            guard case .success(.stat(let stat)) = result, stat.pzxid != knownPzxid else { return }
            services.listings.list(queue.path, in: session, within: limit) { [self] result in
                guard case .success(let children) = result else { return }
                state.withLock { $0.changes[queue.pathHash] = stat.pzxid }
                services.permitWaiters.share(children.read { QueueListing($0) }, permits: queue.policy.permits ?? 0)
            }
        }
    }
}
