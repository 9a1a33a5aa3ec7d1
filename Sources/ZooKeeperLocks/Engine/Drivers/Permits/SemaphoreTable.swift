import ZooKeeper
import _ZooKeeperMutex

/// The semaphores for which a session waits. It passes each listing to the session's waiters near the front, which then need
/// none of their own.
final class SemaphoreTable: Sendable {
    struct Semaphore {
        /// Keyed by the name of the waiter's znode, as are the `watches`.
        var waiters: [String: SessionEntry<QueueDriver>] = [:]
        var watches: [String: FrontWatch] = [:]
        var front: QueueFront?
        /// The basis on which a probe with watches has failed. The cause, such as an ACL, would probably recur.
        var unwatchableBasis: QueueFront.Basis?
        /// The calls without a watch that share the next probe, or `nil` if no shared probe is in flight.
        var nextCalls: [FrontCall]?
        /// Whether the queue has been listed or probed in the current period of polling.
        var wasListed: Bool = false
        /// The `pzxid` of the path before the latest listing by a poll.
        var polledChange: Int64?
    }

    /// Beyond this number of semaphores, each period polls a random sample.
    private static let maximumPolls: Int = 256

    let byPath: Locked<[NodePath: Semaphore]> = Locked([:])
    private let isPolling: Locked<Bool> = Locked(false)

    /// Replaces the name under which a contender waits. Either name is `nil` if it does not wait then.
    func rename(_ entry: SessionEntry<QueueDriver>, from previous: String?, to name: String?) {
        let path = entry.driver.path
        let watch = byPath.withLock { semaphores -> FrontWatch? in
            if let name { semaphores[path, default: Semaphore()].waiters[name] = entry }
            guard let previous else { return nil }
            let watch = semaphores[path]?.watches.removeValue(forKey: previous)
            semaphores[path]?.waiters[previous] = nil
            if semaphores[path]?.waiters.isEmpty == true { semaphores[path] = nil }
            return watch
        }
        watch?.cancel()
        if name != nil { schedulePoll(in: entry.session) }
    }

    /// Call this while the session delivers the listing.
    func record(_ listing: QueueListing, _ stat: Stat, of path: NodePath, permits: Int, in session: Session) {
        let basis = QueueFront.Basis(stat, epoch: session.epoch)
        byPath.withLock { semaphores in
            semaphores[path]?.front = QueueFront(listing, basis, permits: permits)
            semaphores[path]?.wasListed = true
        }
        share(listing, of: path, with: listing.contenders.prefix(max(permits, 0)))
    }

    /// Passes the listing to those of the `candidates` that are waiters of this session.
    func share(_ listing: QueueListing, of path: NodePath, with candidates: some Sequence<ContenderName>) {
        let entries = byPath.withLock { semaphores -> [SessionEntry<QueueDriver>] in
            guard let waiters = semaphores[path]?.waiters else { return [] }
            return candidates.compactMap { waiters[$0.string] }
        }
        for entry in entries { entry.post(.listingShared(listing)) }
    }

    // MARK: Polling

    private func schedulePoll(in session: Session) {
        let wasScheduled = isPolling.withLock { exchange(&$0, with: true) }
        guard !wasScheduled else { return }
        TimerThread.shared.schedule(at: .now + session.timeout / 8) { [weak session] in
            if let session { session.services.semaphores.poll(session) }
        }
    }

    /// Checks the semaphores that had no listing in this period, because a waiter that has crashed wakes no successor
    /// and could leave permits unused. This repeats every 1/8 of the session timeout while there are waiters.
    private func poll(_ session: Session) {
        isPolling.withLock { $0 = false }
        let all = byPath.withLock { semaphores in
            let all = Array(semaphores.values)
            for (path, semaphore) in semaphores where semaphore.wasListed {
                semaphores[path]?.wasListed = false
                semaphores[path]?.polledChange = nil
            }
            return all
        }
        guard !all.isEmpty else { return }
        schedulePoll(in: session)
        guard session.connectionStatus == .connected else { return }
        // The first waiter watches the whole queue, and shares its listings.
        let quiet = all.filter { !$0.wasListed && !$0.waiters.values.contains(where: \.driver.isNextInLine) }
        for semaphore in quiet.shuffled().prefix(Self.maximumPolls) {
            guard let queue = semaphore.waiters.first?.value.driver.lockQueue else { continue }
            list(queue, ifChangedSince: semaphore.polledChange, in: session)
        }
    }

    /// Lists a semaphore for its waiters, unless the `pzxid` of its path shows that no contender has joined or left.
    private func list(_ queue: LockQueue, ifChangedSince knownPzxid: Int64?, in session: Session) {
        let limit = queue.client.configuration.requestTimeout
        session.submit(.exists(queue.path, watch: nil), deadline: .firm(after: limit)) { [self] result in
            guard case .success(.stat(let stat)) = result, stat.pzxid != knownPzxid else { return }
            session.services.listings.list(queue.path, in: session, within: limit) { [self] result in
                guard case .success(let children) = result else { return }
                byPath.withLock { $0[queue.path]?.polledChange = stat.pzxid }
                let listing = children.read { QueueListing($0) }
                share(listing, of: queue.path, with: listing.contenders.prefix(max(queue.policy.permits ?? 0, 0)))
            }
        }
    }
}
