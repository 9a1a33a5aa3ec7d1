public import ZooKeeper

/// Several locks that are taken together: all of them or none, and without deadlocks, in whatever order they are named.
///
/// ```swift
/// let accounts = try client.multiLock(["/accounts/17", "/accounts/4"])
/// try await accounts.withLocks(timeout: .seconds(2)) { lease in
///     try await transfer(from: 17, to: 4, token: lease.fencingToken)
/// }
/// ```
///
/// One transaction enters all queues, in one round trip. The number of that transaction orders this contender against
/// every other one, in the same way in all queues. A contender that is ahead of another one in one queue is ahead of it
/// in every queue that both are in, so nobody waits in a circle. The lease begins when this contender is at the head of
/// every queue. A contender that wants just one of the locks (``DistributedLock``, or another library) queues with it
/// as with any other.
///
/// There is no deadlock as long as each task takes all locks that it needs *in one go, while it holds nothing*. So a
/// multi-lock does not join an existing lease. It is not reentrant: a body that requests it while holding one of the
/// locks gets ``LockError/wouldDeadlock(_:_:)``, or times out if it passed a timeout.
///
/// All znodes of the lease have the same ``Lease/fencingToken``, the number of the transaction. In each queue it is
/// larger than the token of every earlier holder. If one of the locks is lost, the whole lease is lost.
/// ``Lease/proveHeld()`` and ``Lease/guard(_:)`` cover all of the locks; ``Lease/path`` and ``Lease/node`` name the
/// first.
public struct MultiLock: Sendable {
    /// The settings of the locks; the same as those of a single one.
    public typealias Options = DistributedLock.Options

    /// The paths of the locks, each once, in the order in which they were named.
    public let paths: [NodePath]
    /// The client whose session holds the locks.
    public var client: ZooKeeperClient { entrance.client }
    /// The settings that the multi-lock was created with.
    public var options: Options { Options(entrance.configuration) }
    private let entrance: QueueEntrance
    private let stripes: (path: NodePath, layout: StripeLayout)?

    /// The largest number of paths that one multi-lock can take.
    public static let maximumPaths = 1000

    /// Creates a lock that takes the locks at `paths` together.
    ///
    /// - Parameters:
    ///   - paths: At least one path. A path that is named twice is locked once.
    ///   - client: The client in whose sessions the contenders stand.
    ///   - options: The settings of every contender.
    /// - Throws: `ZooKeeperError` with the code `invalidArgument` (no path, more than ``maximumPaths``, the root, or
    ///   a reentrant lock), `invalidPath`, or `dataTooLarge` if the transaction would be too large for a server.
    public init(
        _ paths: [NodePath], client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        try self.init(paths, stripes: nil, client: client, options: options, operation: "multi-lock")
    }

    init(
        _ paths: [NodePath], stripes: (path: NodePath, layout: StripeLayout)?, client: ZooKeeperClient,
        options: Options, operation: String
    ) throws(ZooKeeperError) {
        func refuse(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: operation, path: stripes?.path, detail: detail)
        }
        var known: Set<NodePath> = []
        self.paths = paths.filter { known.insert($0).inserted }
        guard let first = self.paths.first else { throw refuse("nothing to lock: name at least one") }
        guard self.paths.count <= Self.maximumPaths else {
            throw refuse("\(self.paths.count) locks at once: take at most \(Self.maximumPaths)")
        }
        guard !options.isReentrant else {
            throw refuse("joining an existing lease could cause deadlocks: set `isReentrant` to false")
        }
        guard options.fairness == .strict else {
            throw refuse("taking turns within a process could cause deadlocks: set `fairness` to `.strict`")
        }
        let configuration = QueueConfiguration(options)
        let policy = QueuePolicy(claim: .exclusive, naming: options.naming)
        for path in self.paths.dropFirst() {
            _ = try QueueEntrance(
                path, client: client, configuration: configuration, policy: policy, operation: operation)
        }
        entrance = try QueueEntrance(
            first, client: client, configuration: configuration, policy: policy, operation: operation)
        self.stripes = stripes
        // This transaction is as large as the one that will be sent.
        let operations = MultiLockMachine.entry(
            self.paths, uuid: String(repeating: "0", count: 36), policy: policy, record: Owner.record(configuration),
            acl: options.acl)
        if let flaw = Request.commit(operations).flaw {
            throw ZooKeeperError(
                flaw.code, operation: operation,
                path: flaw.failedOperation.map { self.paths[min($0, self.paths.count - 1)] },
                detail: "\(self.paths.count) locks at once: \(flaw.detail)")
        }
    }

    // MARK: Acquire and release

    /// Waits for all locks. The contender enters all queues at their ends, and is granted the locks when everybody
    /// ahead is gone in every queue.
    ///
    /// Free locks are granted in one round trip, however many there are. The wait survives lost connections. If the
    /// session expires in the meantime, or somebody deletes one of the znodes, all places are given up and taken again
    /// together, at the ends of the queues.
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait in all, however many locks there are and however often the contender is
    ///     woken; `nil` for no limit. Zero takes the locks only if all of them are free.
    ///   - onPosition: Called for each queue when the contender enters it, and whenever it has looked at that queue
    ///     again. Runs on a thread of the client and must not block.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Throws: ``LockError/timedOut(_:ahead:holder:)`` with the path of a lock that was not obtained;
    ///   ``LockError/cancelled(_:)`` if the calling task is cancelled; ``LockError/session(_:)`` if ZooKeeper refuses,
    ///   for example because a right is missing on one of the paths. In each case nothing is left in any queue when
    ///   this throws. Only if the connection is lost, or the server takes more than a second, does the removal go on in
    ///   the background.
    public func acquire(
        timeout: Duration? = nil,
        onPosition: (@Sendable (QueuePosition) -> Void)? = nil,
        file: String = #fileID,
        line: Int = #line
    ) async throws(LockError) -> Lease {
        let plan = try WaitPlan(entrance, paths: paths, timeout: timeout)
        return try await entrance.wait(for: contender(plan, onPosition: onPosition), plan, file: file, line: line)
    }

    private func contender(_ plan: WaitPlan, onPosition: (@Sendable (QueuePosition) -> Void)?) -> Contender {
        let onlyIfAvailable = plan.timeout == .zero
        let driver = MultiLockDriver(
            entrance, paths, stripes: stripes, onlyIfAvailable: onlyIfAvailable, onPosition: onPosition)
        return Contender(entrance, driver: driver, onlyIfAvailable: onlyIfAvailable, outlastsDraining: plan.isForHolder)
    }

    /// Takes all locks if all of them are free; otherwise returns `nil`. Waits for no other contender, only for the
    /// servers' answers.
    ///
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws, and ``LockError/session(_:)`` if there is no
    ///   answer within the client's request timeout.
    public func tryAcquire(file: String = #fileID, line: Int = #line) async throws(LockError) -> Lease? {
        try await tryAcquire(timeout: .zero, file: file, line: line)
    }

    /// Waits for all locks for at most `timeout`; returns `nil` if they were not obtained by then. See
    /// ``DistributedLock/tryAcquire(timeout:file:line:)``.
    ///
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws, except `timedOut`.
    public func tryAcquire(
        timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding all locks. Works like ``DistributedLock/withLock(timeout:isolation:file:line:_:)`` in
    /// all respects.
    ///
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws; what `body` throws;
    ///   ``LockError/lost(_:_:token:)`` if one of the locks was lost in the meantime and the body ended without an
    ///   error of its own.
    public func withLocks<R>(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await acquire(timeout: timeout, file: file, line: line).run(body, isolation: isolation)
    }

    /// Runs `body` while holding all locks if all of them are free; otherwise returns `nil` without running it.
    ///
    /// - Throws: What ``withLocks(timeout:isolation:file:line:_:)`` throws, except `timedOut`.
    public func withLocksIfAvailable<R>(
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLocksIfAvailable(timeout: .zero, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding all locks if they are obtained within `timeout`; otherwise returns `nil` without
    /// running it. See ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withLocks(timeout:isolation:file:line:_:)`` throws, except a `timedOut` of these locks.
    public func withLocksIfAvailable<R>(
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await tryAcquire(timeout: timeout, file: file, line: line)?.run(body, isolation: isolation)
    }
}

extension ZooKeeperClient {
    /// Returns a lock that takes the locks at `paths` together.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument` or `dataTooLarge`.
    public func multiLock(
        _ paths: [String], options: MultiLock.Options = .init()
    ) throws(ZooKeeperError) -> MultiLock {
        var checked: [NodePath] = []
        for path in paths { checked.append(try NodePath(path)) }
        return try MultiLock(checked, client: self, options: options)
    }
}
