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
    /// The path of the lock.
    public var path: NodePath { entrance.path }
    /// The client whose session holds the lock.
    public var client: ZooKeeperClient { entrance.client }
    /// The settings that the lock was created with.
    public var options: Options { Options(entrance.configuration) }
    let entrance: QueueEntrance
    /// Set if the tasks of this process take turns.
    private let share: ProcessTurns.Share?

    /// Creates a lock at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(_ path: NodePath, client: ZooKeeperClient, options: Options = Options()) throws(ZooKeeperError) {
        try self.init(path, client: client, configuration: QueueConfiguration(options))
    }

    init(_ path: NodePath, client: ZooKeeperClient, configuration: QueueConfiguration) throws(ZooKeeperError) {
        entrance = try QueueEntrance(
            path, client: client, configuration: configuration,
            policy: QueuePolicy(claim: .exclusive, naming: configuration.naming),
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
        try await tryAcquire(timeout: .zero, file: file, line: line)
    }

    /// Waits for the lock for at most `timeout`; returns `nil` if it was not obtained by then. Use
    /// ``acquire(timeout:onPosition:file:line:)`` to learn who was ahead.
    ///
    /// ```swift
    /// guard let lease = try await lock.tryAcquire(timeout: .seconds(5)) else { return }
    /// ```
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait in all. Zero takes the lock only if it is free. The result is also `nil`
    ///     if no server could be reached in that time; with zero, ``LockError/session(_:)`` is thrown after the request
    ///     timeout instead.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Throws: Any error thrown by ``acquire(timeout:onPosition:file:line:)``, except `timedOut`. A wait that a
    ///   shutdown ends throws ``LockError/session(_:)`` with the code `closed`.
    public func tryAcquire(
        timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(timeout: timeout, file: file, line: line)
        }
    }

    // MARK: Scoped locking

    /// Runs `body` while holding the lock.
    ///
    /// The body runs on the caller's actor and may use its state, captured variables and values that are not
    /// `Sendable`. It has a task of its own: if the lock is lost, the body is cancelled, and only the body. If the lock
    /// is lost before the body has begun, because the caller's actor was busy, the body is not run. The lock is
    /// released when the body has ended, never before.
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait for the lock; `nil` for no limit. It does not limit the body.
    ///   - isolation: The actor that `body` runs on: that of the caller.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    ///   - body: What to do while the lock is held. Receives the lease.
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws; what `body` throws;
    ///   ``LockError/lost(_:_:token:)`` if the lock was lost before the body had ended, and the body threw no error of
    ///   its own (a `CancellationError` does not count). If the calling task is cancelled, the body is cancelled, and
    ///   this method returns or throws what the body does.
    public func withLock<R>(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await joinOrAcquire(timeout: timeout, file: file, line: line).run(body, isolation: isolation)
    }

    /// Runs `body` while holding the lock if the lock is free; otherwise returns `nil` without running it.
    ///
    /// - Throws: What ``withLock(timeout:isolation:file:line:_:)`` throws, except `timedOut`.
    public func withLockIfAvailable<R>(
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLockIfAvailable(timeout: .zero, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the lock if it is obtained within `timeout`; otherwise returns `nil` without running
    /// it.
    ///
    /// ```swift
    /// let isSold = try await lock.withLockIfAvailable(timeout: .seconds(2)) { lease in
    ///     try await stock.sell(token: lease.fencingToken)
    /// }
    /// if isSold == nil { print("too many ask for it now") }
    /// ```
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait, as in ``tryAcquire(timeout:file:line:)``. It does not limit the body.
    ///   - isolation: The actor that `body` runs on: that of the caller.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    ///   - body: What to do while the lock is held. Receives the lease.
    /// - Throws: What ``withLock(timeout:isolation:file:line:_:)`` throws, except a `timedOut` of this lock.
    public func withLockIfAvailable<R>(
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await unlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(timeout: timeout, file: file, line: line)
        }?.run(body, isolation: isolation)
    }

    func joinOrAcquire(timeout: Duration?, file: String, line: Int) async throws(LockError) -> QueueEntrance.BodyLease {
        guard entrance.configuration.isReentrant else {
            return QueueEntrance.BodyLease(lease: try await acquire(timeout: timeout, file: file, line: line))
        }
        return try await entrance.joinOrAcquire(timeout: timeout, file: file, line: line) {
            rest, _ async throws(LockError) in
            try await acquire(timeout: rest, file: file, line: line)
        }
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
