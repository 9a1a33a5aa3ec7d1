public import ZooKeeper

/// A fixed number of permits for all processes and machines together, granted in the order in which they are asked for.
///
/// ```swift
/// let exports = try client.semaphore("/shop/exports", permits: 7)
/// try await exports.withPermits { lease in try await export(order) }
/// try await exports.withPermits(3, timeout: .seconds(30)) { lease in try await exportAll(orders) }
/// ```
///
/// Permits are granted strictly first come, first served. A contender that waits for three permits is not overtaken by
/// those that want one: free permits are kept for the first in the queue. All programs that use a semaphore have to
/// name the same number of permits. The number is stored in the path's znode, and a program that names another one is
/// refused (``LockError/permitsDisagree(_:expected:found:)``). To change the number in a new version, name both numbers
/// (``init(_:permits:replacing:client:options:)``).
///
/// Each contender's znode is named `_c_<uuid>-permits-<count>-<number>`, so a listing shows who holds permits: every
/// contender whose own permits, together with those of all contenders ahead, are at most the number of permits in all.
/// The first contender that waits watches the whole queue. Each one behind it watches only its predecessor, which tells
/// it when it has been granted its own permits. So a release wakes the contenders that it lets in, and one more.
///
/// A `withPermits` inside the body of another one waits for additional permits. With
/// ``DistributedLock/Options/isReentrant``, it shares the outer permits instead if there are enough of them. A wait
/// without a timeout throws ``LockError/wouldDeadlock(_:_:)`` if too few permits exist besides those that the task
/// holds, or if a waiter ahead of it needs some of those permits, since the two would wait for each other.
///
/// If permits are lost because a session ended, they are free again when the servers have noticed, a session timeout
/// later. The ``Lease/fencingToken`` of permits tells leases apart, but does not fence, since valid holders overlap.
public struct DistributedSemaphore: Sendable {
    /// The settings of a semaphore; the same as those of a lock.
    public typealias Options = DistributedLock.Options

    /// The path of the semaphore.
    public let path: NodePath
    /// The client whose session holds the permits.
    public let client: ZooKeeperClient
    /// The number of permits in all.
    public let permits: Int
    /// The settings that the semaphore was created with.
    public let options: Options
    private let entrance: QueueEntrance
    /// Set if the path may have another number of permits.
    var transition: PermitTransition?

    /// Creates a semaphore at `path`.
    ///
    /// - Parameters:
    ///   - path: The znode of the semaphore.
    ///   - permits: The number of permits in all, up to 99,999,999.
    ///   - client: The client in whose sessions the contenders stand.
    ///   - options: The settings of every contender.
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`; `invalidACL` if `options.acl`
    ///   does not grant anybody the right to write. A contender that is granted permits writes to its own znode, to
    ///   tell the one behind it.
    public init(
        _ path: NodePath, permits: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        func refuse(_ code: ZooKeeperError.Code, _ detail: String) -> ZooKeeperError {
            ZooKeeperError(code, operation: "semaphore", path: path, detail: detail)
        }
        guard (1...ContenderName.maximumPermits).contains(permits) else {
            throw refuse(.invalidArgument, "\(permits) permits: name between 1 and \(ContenderName.maximumPermits)")
        }
        guard options.naming == .curator else {
            throw refuse(.invalidArgument, "no other library has such a semaphore: leave `naming` at `.curator`")
        }
        entrance = try QueueEntrance(
            path, client: client, configuration: QueueConfiguration(options), policy: .permits(1, of: permits),
            operation: "semaphore")
        guard options.acl.contains(where: { $0.permissions.contains(.write) }) else {
            throw refuse(.invalidACL, "a contender writes to its own znode: grant somebody the right 'write' in `acl`")
        }
        self.path = path
        self.permits = permits
        self.client = client
        self.options = options
    }

    /// Waits for permits. The contender enters the queue at its end, in one round trip, and is granted its permits when
    /// all contenders ahead, whether they hold permits or wait, leave enough.
    ///
    /// - Parameters:
    ///   - count: The number of permits. They are granted all at once.
    ///   - timeout: The longest time to wait in all; `nil` for no limit. Zero takes the permits only if they are free
    ///     and nobody waits.
    ///   - onPosition: Called when the contender enters the queue, and whenever it has looked at the queue again. Runs
    ///     on a thread of the client and must not block. Contenders that are ahead may hold permits at the same time.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Throws: What ``DistributedLock/acquire(timeout:onPosition:file:line:)`` throws;
    ///   ``LockError/permitsDisagree(_:expected:found:)``; ``LockError/session(_:)`` with `invalidArgument` if the
    ///   semaphore does not have `count` permits.
    public func acquire(
        permits count: Int = 1,
        timeout: Duration? = nil,
        onPosition: (@Sendable (QueuePosition) -> Void)? = nil,
        file: String = #fileID,
        line: Int = #line
    ) async throws(LockError) -> Lease {
        try await acquire(count, inside: nil, timeout: timeout, onPosition: onPosition, file: file, line: line)
    }

    private func acquire(
        _ count: Int, inside scope: ReentrantScope?, timeout: Duration?,
        onPosition: (@Sendable (QueuePosition) -> Void)?, file: String, line: Int
    ) async throws(LockError) -> Lease {
        var entrance = try entrance(for: count)
        // A wait with a timeout ends by itself, so it is not refused for fear of a deadlock.
        if timeout == nil,
            let held = scope?.heldPermits
                ?? HeldPermits(of: EnclosingLeases(of: client).awaitingCurrentTask.leases(on: path))
        {
            var policy = entrance.policy
            policy.held = held
            entrance = QueueEntrance(entrance, policy: policy)
        }
        guard let transition else {
            return try await entrance.acquire(timeout: timeout, onPosition: onPosition, file: file, line: line)
        }
        try entrance.check(timeout)
        return try await transition.acquire(
            count, entrance, timeout: timeout, onPosition: onPosition, file: file, line: line)
    }

    /// Takes permits if they are free and nobody waits; otherwise returns `nil`. See
    /// ``DistributedLock/tryAcquire(file:line:)``.
    public func tryAcquire(
        permits count: Int = 1, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await tryAcquire(permits: count, timeout: .zero, file: file, line: line)
    }

    /// Waits for permits for at most `timeout`; returns `nil` if they were not obtained by then. See
    /// ``DistributedLock/tryAcquire(timeout:file:line:)``.
    ///
    /// - Throws: What ``acquire(permits:timeout:onPosition:file:line:)`` throws, except `timedOut`.
    public func tryAcquire(
        permits count: Int = 1, timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(permits: count, timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding permits. Works like ``DistributedLock/withLock(timeout:isolation:file:line:_:)`` in
    /// all respects.
    ///
    /// - Throws: What ``acquire(permits:timeout:onPosition:file:line:)`` throws; what `body` throws;
    ///   ``LockError/lost(_:_:token:)``.
    public func withPermits<R>(
        _ count: Int = 1,
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await joinOrAcquire(count, timeout: timeout, file: file, line: line).run(body, isolation: isolation)
    }

    /// Runs `body` while holding permits if they are free and nobody waits; otherwise returns `nil` without running it.
    ///
    /// - Throws: What ``withPermits(_:timeout:isolation:file:line:_:)`` throws, except `timedOut`.
    public func withPermitsIfAvailable<R>(
        _ count: Int = 1,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withPermitsIfAvailable(count, timeout: .zero, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding permits if they are obtained within `timeout`; otherwise returns `nil` without running
    /// it. See ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withPermits(_:timeout:isolation:file:line:_:)`` throws, except a `timedOut` of this semaphore.
    public func withPermitsIfAvailable<R>(
        _ count: Int = 1,
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await unlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(count, timeout: timeout, file: file, line: line)
        }?.run(body, isolation: isolation)
    }

    func joinOrAcquire(
        _ count: Int, timeout: Duration?, file: String, line: Int
    ) async throws(LockError) -> QueueEntrance.BodyLease {
        let begin = ContinuousClock.now
        var entrance = try entrance(for: count)
        // During an update there may be fewer permits than this program names.
        if let transition, options.isReentrant {
            let available = try await transition.available(entrance, timeout: timeout)
            entrance = QueueEntrance(entrance, policy: .permits(count, of: available))
        }
        return try await entrance.joinOrAcquire(timeout: timeout?.rest(since: begin), file: file, line: line) {
            rest, outer async throws(LockError) in
            try await acquire(count, inside: outer, timeout: rest, onPosition: nil, file: file, line: line)
        }
    }

    private func entrance(for count: Int) throws(LockError) -> QueueEntrance {
        guard (1...permits).contains(count) else {
            throw .session(
                ZooKeeperError(
                    .invalidArgument, operation: "acquire", path: path,
                    detail: "asked for \(count) permits: ask for between 1 and \(permits)"))
        }
        return count == 1 ? entrance : QueueEntrance(entrance, policy: .permits(count, of: permits))
    }
}

extension ZooKeeperClient {
    /// Returns a semaphore with `permits` permits at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument` or `invalidACL`.
    public func semaphore(
        _ path: String, permits: Int, options: DistributedSemaphore.Options = .init()
    ) throws(ZooKeeperError) -> DistributedSemaphore {
        try DistributedSemaphore(NodePath(path), permits: permits, client: self, options: options)
    }
}
