public import ZooKeeper

/// A fair lock across processes and machines. Contenders are served in the order in which they ask.
///
/// ```swift
/// let lock = try client.lock("/shop/sku-1")
/// try await lock.withLock(timeout: .seconds(2)) { lease in
///     try await stock.sell(token: lease.fencingToken)
/// }
/// ```
///
/// The lock is a value without state of its own, so any number of tasks may use it. Each acquire is a contender of its
/// own, so tasks of one process exclude each other, too. With ``Options/fairness`` they can share one contender and
/// take turns. Unless the lock is ``Options/isReentrant``, a body that requests its own lock again gets
/// ``LockError/wouldDeadlock(_:_:)``, or times out if it passed a timeout.
///
/// A free lock is taken in one round trip, by two requests that are sent together: one enters the queue, the other
/// lists it. A client that takes the same lock again and again, and has had it to itself, saves the second request: the
/// number in the answer to the first shows that nobody has come in between. If somebody has come after all, in the
/// fifth of a second since the last release, entering takes a second round trip.
///
/// The lock's path becomes a container znode. It is created when it is first needed, and removed by the server when it
/// has been empty for a while. Missing parents are created in the same way, but open to everybody, whatever the rights
/// on the lock are.
///
/// - Important: Choose paths for things that last: a shop, a table, one of a few thousand customers. Servers remove
///   some 10,000 containers a minute (`znode.container.maxPerMinute`), and a program that locks another path for each
///   order or request creates them faster than that. Use a ``StripedLock`` in that case: it has a lock for each key,
///   over a fixed number of paths.
public struct DistributedLock: Sendable {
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
        public var acl = Self.open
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

        /// Whether a shutdown of the client cancels the body, which would otherwise go on for as long as the service.
        var bodyEndsAtShutdown = false
        /// Whether the body hears by itself when the service group shuts down, and is not cancelled for that.
        var bodyIsService = false
        /// Whether the path's parent belongs to the same recipe, and has the same rights.
        var isWithinRecipe = false
        /// Only ``QueueRules/sound`` is ever used, except by the soak, which has to notice when a rule is left out.
        var rules = QueueRules.sound

        // All locks of a program share one array: there may be as many locks as waiting tasks.
        private static let open: [ACL] = [.open]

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

    /// The path of the lock.
    public var path: NodePath { entrance.path }
    /// The client whose session holds the lock.
    public var client: ZooKeeperClient { entrance.client }
    /// The settings that the lock was created with.
    public var options: Options { entrance.options }
    let entrance: QueueEntrance
    /// Set if the tasks of this process take turns.
    private let share: ProcessTurns.Share?

    /// Creates a lock at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(_ path: NodePath, client: ZooKeeperClient, options: Options = Options()) throws(ZooKeeperError) {
        entrance = try QueueEntrance(
            path, client: client, options: options, policy: QueuePolicy(claim: .exclusive, naming: options.naming),
            operation: "lock")
        share = ProcessTurns.shared(entrance)
    }

    // MARK: Acquire and release

    /// Waits for the lock. The contender enters the queue at its end, in one round trip, and is granted the lock when
    /// everybody ahead is gone.
    ///
    /// The wait survives lost connections. If the session expires in the meantime, the place in the queue is lost with
    /// it, and the wait goes on from the end of the queue in the next session.
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait in all, however often the contender is woken; `nil` for no limit. Zero
    ///     takes the lock only if it is free.
    ///   - onPosition: Called when the contender enters the queue, and whenever it has looked at the queue again. Runs
    ///     on a thread of the client and must not block.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Throws: ``LockError/timedOut(_:ahead:holder:)``; ``LockError/cancelled(_:)`` if the calling task is cancelled;
    ///   ``LockError/wouldDeadlock(_:_:)`` if there is no timeout and the caller runs in a body that holds the lock;
    ///   ``LockError/session(_:)`` if ZooKeeper refuses, for example because a right is missing. In each case nothing
    ///   is left in the queue when this throws. Only if the connection is lost, or the server takes more than a second,
    ///   does the removal go on in the background.
    public func acquire(
        timeout: Duration? = nil,
        onPosition: (@Sendable (QueuePosition) -> Void)? = nil,
        file: String = #fileID,
        line: Int = #line
    ) async throws(LockError) -> Lease {
        guard let share else {
            return try await entrance.acquire(timeout: timeout, onPosition: onPosition, file: file, line: line)
        }
        return try await share.turns.acquire(
            share, entrance, timeout: timeout, onPosition: onPosition, file: file, line: line)
    }

    /// Takes the lock if it is free; otherwise returns `nil`. Waits for no other contender, only for the server's
    /// answer.
    ///
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws, and ``LockError/session(_:)`` if there is no
    ///   answer within the client's request timeout.
    public func tryAcquire(file: String = #fileID, line: Int = #line) async throws(LockError) -> Lease? {
        guard let share else { return try await entrance.tryAcquire(file: file, line: line) }
        return try await share.turns.tryAcquire(share, entrance, file: file, line: line)
    }
}

extension ZooKeeperClient {
    /// Returns the lock at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public func lock(
        _ path: String, options: DistributedLock.Options = .init()
    ) throws(ZooKeeperError) -> DistributedLock {
        try DistributedLock(NodePath(path), client: self, options: options)
    }
}
