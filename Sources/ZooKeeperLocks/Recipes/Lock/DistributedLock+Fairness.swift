import ZooKeeper

extension DistributedLock {
    /// The order in which tasks are served: first come, first served among all processes, or among the tasks of this
    /// process first.
    public enum Fairness: Hashable, Sendable {
        /// The task that asks first is served first, among all tasks of all processes. Each acquire is a contender of
        /// its own.
        case strict
        /// The tasks of this process share one contender and take turns in memory: first come, first served among
        /// themselves, and without asking a server. This is the bounded unfair mode, for locks that many tasks of a few
        /// processes want all the time.
        ///
        /// There is one contender for each client and path. It is shared by locks of the same client that have the same
        /// path and the same options, apart from ``Options/maximumHold`` and ``Options/isReentrant``. So you can create
        /// a lock where you need it, and drop it after each use.
        ///
        /// **The bound.** As long as nobody else is in the queue, the process keeps the lock for as many turns as its
        /// tasks want. If somebody else is, the znode is given back after at most `maxConsecutive` turns, and the
        /// process queues again at the end, with its tasks in their order:
        ///
        /// - A process that had to wait for others has at most `maxConsecutive` turns with that znode, whether or not
        ///   the others come again. So the bound is exact between processes that want the lock all the time.
        /// - A process that found nobody ahead has at most `maxConsecutive` turns until it has looked at the queue.
        ///   Contenders that were there by then wait for at most `maxConsecutive` turns, counted from the first.
        /// - A watch reports contenders that come later. From then on there are at most `maxConsecutive` turns,
        ///   including the one that is under way.
        ///
        /// In the worst case, a newcomer waits until the server has reported it, and then for `maxConsecutive` turns.
        /// The report usually takes about a millisecond, during which any number of short turns may pass. Without a
        /// connection, nothing is reported until the connection is back or the lease is over. A turn takes as long as
        /// its body does; ``Options/maximumHold`` limits it.
        ///
        /// **Linger.** After the last turn, the znode is kept for the time `linger`, with a watch on the queue. Taking
        /// the lock again in that time needs no round trip. If somebody else comes, the znode is given back at once, so
        /// the newcomer waits only for one more event and one more deletion. With a `linger` of zero, the znode is
        /// given back as soon as no task of this process waits. As for any lock that is held, the session goes on
        /// proving that it is alive.
        ///
        /// The ``FencingToken`` is a pair: the znode's `czxid` and the turn, which increases by one with each turn.
        ///
        /// - `maxConsecutive`: 1 or more.
        /// - `linger`: Zero or more.
        case perProcess(maxConsecutive: Int, linger: Duration = .zero)
    }
}

extension DistributedLock.Fairness {
    /// Why this value is invalid, for errors; `nil` if it is valid.
    var fault: String? {
        switch self {
        case .strict: nil
        case .perProcess(let maxConsecutive, _) where maxConsecutive < 1:
            "at most \(maxConsecutive) turns in a row are not allowed: use one or more"
        case .perProcess(_, let linger) where linger < .zero: "a linger of \(linger) is not allowed: use zero or more"
        case .perProcess: nil
        }
    }
}
