import _ZooKeeperMutex

/// Passes each listing of a semaphore to the session's waiters near the front, which then need none of their own.
final class PermitWaiters: Sendable {
    /// Keyed by the name of the waiter's znode, which is unique.
    let entries = Locked<[String: SessionEntry<QueueDriver>]>([:])

    func share(_ queue: QueueListing, permits: Int) { share(queue, with: queue.contenders.prefix(max(permits, 0))) }

    /// Passes the listing to those of the `candidates` that are waiters of this session.
    func share(_ queue: QueueListing, with candidates: some Sequence<ContenderName>) {
        let waiters = entries.withLock { entries in
            entries.isEmpty ? [] : candidates.compactMap { entries[$0.string] }
        }
        for waiter in waiters { waiter.post(.listingShared(queue)) }
    }
}

extension QueueDriver {
    /// Registers the contender under the name of the znode with which it waits, or removes it if `name` is `nil`.
    func receiveSharedListings(as name: String?, _ entry: Entry?) {
        guard lockQueue.policy.isSemaphore, let entry else { return }
        let previous = withCore { exchange(&$0.driverState.waitingName, with: name) }
        guard name != previous else { return }
        entry.services.permitWaiters.entries.withLock { entries in
            if let previous { entries[previous] = nil }
            if let name { entries[name] = entry }
        }
        if let name { entry.services.fronts.addWaiter(name, for: path) }
        if let previous { entry.services.fronts.removeWaiter(previous, for: path) }
        if name != nil { entry.services.permitPolling.start(in: entry.session) }
    }
}
