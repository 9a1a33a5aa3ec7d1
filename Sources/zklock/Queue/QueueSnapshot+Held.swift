import ZooKeeperLocks

extension QueueSnapshot {
    /// Returns whether a new contender would have to wait. An exclusive contender waits if there is any holder. A
    /// reader waits if a writer holds the lock or is queued. On a semaphore, a contender waits if no permit is free or
    /// others are already waiting.
    func isHeld(forReaders: Bool) -> Bool {
        // A witness is an empty znode that accompanies a contender. Without that contender, it blocks the queue.
        if others.contains(where: { ChildName($0) == .witness }) { return true }
        guard let holder else { return false }
        switch holder.claim {
        case .exclusive, .write: return true
        case .read: return !forReaders || !waiting.isEmpty
        case .permits:
            // A reader cannot share the path with the holders of permits.
            guard !forReaders, waiting.isEmpty, let permitUsage else { return true }
            return permitUsage.inUse >= permitUsage.limit
        }
    }
}
