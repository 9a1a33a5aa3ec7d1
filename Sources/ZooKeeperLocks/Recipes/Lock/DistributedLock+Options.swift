public import ZooKeeper

extension DistributedLock {
    /// The settings of a lock. Most other recipes have the same ones.
    public struct Options: Sendable {
        /// A description of the program for others who look at the queue, at most 4096 bytes; see ``Owner/label``.
        public var label: String?
        /// Data for others who look at the queue, in any format that they agree on: an address, for example. At most
        /// 65536 bytes; see ``Owner/payload``. Everybody who lists the queue reads it.
        public var payload: [UInt8]?
        /// The rights on the contender's znode, and on the lock's path if it is created. Missing parents of the path
        /// are created open to everybody, so that one private lock does not shut out all others there. To keep a parent
        /// to yourself, create it first (`ZooKeeperClient.ensureExists`). If an existing path
        /// does not grant enough rights, the error says which one is missing.
        public var acl = QueueConfiguration.openACL
        /// Whether the lock is granted, and held, only under a lease that a second proof has confirmed.
        ///
        /// Otherwise, a session that was idle is granted a free lock in one round trip, under a *provisional* lease.
        /// That is sound as long as the leader's pings and the followers' relays together are late by less than a third
        /// of the session timeout, minus half a tick. A confirmed lease tolerates either delay, up to 0.3 of the
        /// timeout. With a `tickTime` in the client's configuration, leases are longer, and you should count on a
        /// twelfth in all. The confirmation takes about a twelfth of the session timeout, and no time for a contender
        /// that has been next in line for a plain lock for that long.
        public var waitsForConfirmedLease = false
        /// The longest time that one holder may keep the lock, one second or more; `nil` for no limit.
        ///
        /// The time counts from the grant, even while the caller's actor is busy and has not noticed the grant. A
        /// holder that is alive but stuck is warned when a tenth of the time is left (``LeaseEvent/holdEnds(_:)``). At
        /// the end of the time its lease is lost, and its body is cancelled, or not begun. After another tenth of the
        /// time its znode is deleted, whether the holder has stopped or not. If the tasks of a process take turns, each
        /// turn is limited instead: the znode stays, and the next turn begins with a larger token.
        public var maximumHold: Duration?
        /// Whether a `withLock` inside the body of another `withLock` of the same lock joins its lease, instead of
        /// failing. Both locks need this option, the same path and the same client.
        ///
        /// The same applies to the two sides of a ``DistributedReadWriteLock`` and to the permits of a
        /// ``DistributedSemaphore``. A ``MultiLock`` and a ``StripedLock`` refuse this option.
        ///
        /// Whether a call is inside a body is decided by a task-local value. So tasks that the body starts
        /// (`async let`, a group, `Task { }`; not `Task.detached`) join too, one at a time, in the order in which they
        /// ask. They exclude each other, but not the body that started them. The lock is released when the outermost
        /// body and everything that has joined have ended, including tasks that the body does not await. A lease that
        /// has ended is never joined: a task that comes later, or was still waiting to join, enters the queue like
        /// everybody else. Joining a lease that was lost while its body still runs throws
        /// ``LockError/lost(_:_:token:)``.
        ///
        /// ``acquire(timeout:onPosition:file:line:)`` and ``tryAcquire(file:line:)`` neither join nor are joined, since
        /// their leases are not bound to a body. Two tasks that have joined and wait for each other wait for ever, as
        /// with any lock.
        public var isReentrant = false
        /// The naming of the contender's znode, for programs that use another library on the same path.
        public var naming = ContenderNaming.curator
        /// Whether a release waits for the servers.
        public var release = Release.awaited
        /// Whether the tasks of all processes are served in the order in which they ask, or the tasks of this process
        /// share one place in the queue and take turns.
        public var fairness = Fairness.strict

        /// Only the soak test sets this, to verify that its checker detects the injected bug.
        var rules = QueueRules.sound

        /// Creates the default options.
        public init() {}
    }

    /// Whether ``Lease/release()``, and with it the end of a `withLock`, waits until the servers have removed the
    /// znode.
    ///
    /// The znode is removed in either case, however often the connection is lost in the meantime. If the process ends
    /// first, the znode is removed with the session. The next holder never begins before the body has ended.
    public enum Release: Hashable, Sendable {
        /// The release waits for the servers, for at most a second if they do not answer.
        case awaited
        /// The release does not wait. Without competition, an acquire and a release then take half the time. Requests
        /// that the caller makes next through the same client are executed after the removal; others may still see the
        /// lock held at that moment.
        case background
    }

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

extension QueueConfiguration {
    init(_ options: DistributedLock.Options) {
        self.init(
            label: options.label, payload: options.payload, acl: options.acl,
            waitsForConfirmedLease: options.waitsForConfirmedLease, maximumHold: options.maximumHold,
            isReentrant: options.isReentrant, naming: options.naming, awaitsRelease: options.release == .awaited)
        if case .perProcess(let maxConsecutive, let linger) = options.fairness {
            turns = TurnLimits(maxConsecutive: maxConsecutive, linger: linger)
        }
        rules = options.rules
    }
}

extension DistributedLock.Options {
    /// Recovers the options that a configuration was derived from, so that a lock does not have to store both.
    init(_ configuration: QueueConfiguration) {
        label = configuration.label
        payload = configuration.payload
        acl = configuration.acl
        waitsForConfirmedLease = configuration.waitsForConfirmedLease
        maximumHold = configuration.maximumHold
        isReentrant = configuration.isReentrant
        naming = configuration.naming
        release = configuration.awaitsRelease ? .awaited : .background
        if let turns = configuration.turns {
            fairness = .perProcess(maxConsecutive: turns.maxConsecutive, linger: turns.linger)
        }
        rules = configuration.rules
    }
}
