public import ZooKeeper

/// A lock for each of a very large number of keys, over a fixed number of znodes. Keys are spread over *stripes*, and
/// two keys of the same stripe exclude each other.
///
/// ```swift
/// let orders = try client.stripedLock("/shop/orders", stripes: 64)
/// try await orders.withLock("order-4711") { lease in try await ship("order-4711", token: lease.fencingToken) }
/// try await orders.withLocks(["order-4711", "order-4712"]) { lease in try await merge(4711, 4712) }
/// ```
///
/// A key's stripe is its hash (``StripeHash``: 64-bit FNV-1a of the key's UTF-8 bytes) modulo the number of stripes.
/// The name of the hash and the number are stored in the data of the path. A program that disagrees with them is
/// refused (``LockError/stripesDisagree(_:expected:found:)``), since two programs that disagree would not exclude each
/// other. To change the number in a new version, name both numbers (``init(_:stripes:replacing:client:options:)``).
/// Each stripe is a lock of its own, such as `<path>/stripe-00007`.
///
/// Several keys are locked together, as a ``MultiLock`` does with several locks: all or none, in one transaction,
/// without deadlocks, provided that each task acquires all of its keys in one call.
///
/// If a body requests other keys whose stripes it already holds, the nested `withLock` joins the outer lease and has
/// the same fencing token. Child tasks of the body join one at a time. Calls without a body and calls with a timeout of
/// zero never join. A request for a key that the body holds, or for a mix of held and other stripes, throws
/// ``LockError/wouldDeadlock(_:_:)``, or times out if it has a timeout.
public struct StripedLock: Sendable {
    /// The settings of each stripe; the same as those of a lock.
    public typealias Options = DistributedLock.Options

    /// The path below which the stripes are.
    public let path: NodePath
    /// The client whose session holds the stripes.
    public let client: ZooKeeperClient
    /// How keys are spread over the stripes.
    public let layout: StripeLayout
    /// The settings that the lock was created with.
    public let options: Options
    /// Set if the path may have another layout.
    var transition: StripeTransition?

    /// The number of stripes.
    public var stripes: Int { layout.count }

    /// The largest number of stripes that one path may have.
    public static let maximumStripes = 65536

    /// Creates a striped lock at `path`.
    ///
    /// - Parameters:
    ///   - path: The znode above the stripes.
    ///   - stripes: The number of stripes in all, up to ``maximumStripes``. Choose several times the number of keys
    ///     that are held at the same time. All programs that use the path have to name the same number.
    ///   - client: The client in whose sessions the contenders stand.
    ///   - options: The settings of every contender.
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public init(
        _ path: NodePath, stripes: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        guard (1...Self.maximumStripes).contains(stripes) else {
            throw ZooKeeperError(
                .invalidArgument, operation: "striped lock", path: path,
                detail: "\(stripes) stripes: name between 1 and \(Self.maximumStripes)")
        }
        guard path != .root else {
            throw ZooKeeperError(
                .invalidArgument, operation: "striped lock", path: path,
                detail: "the root cannot have stripes: name a path below it")
        }
        self.path = path
        self.client = client
        self.options = options
        layout = StripeLayout(count: stripes)
        // The same checks apply to each stripe.
        _ = try lock([layout.path(ofStripe: stripes - 1, at: path)], layout)
    }

    /// The layout that keys are locked by: the path's, as far as it is known.
    private var current: StripeLayout { transition?.current ?? layout }

    /// Returns the number of the stripe that `key` belongs to. Keys are compared by their UTF-8 bytes, so two Unicode
    /// spellings of the same text are two keys.
    public func stripe(of key: some StringProtocol) -> Int {
        current.stripe(of: key)
    }

    /// Returns the path of the stripe that `key` belongs to.
    public func path(of key: some StringProtocol) -> NodePath {
        let layout = current
        return layout.path(ofStripe: layout.stripe(of: key), at: path)
    }

    private func lock(_ paths: [NodePath], _ layout: StripeLayout) throws(ZooKeeperError) -> MultiLock {
        try MultiLock(
            paths, stripes: (path, layout), client: client, options: options, operation: "striped lock")
    }

    // MARK: Acquire and release

    /// Waits for the stripes of all `keys`, as ``MultiLock/acquire(timeout:onPosition:file:line:)`` does for its paths.
    ///
    /// - Parameters:
    ///   - keys: At least one key. Keys that share a stripe take it once.
    ///   - timeout: The longest time to wait in all; `nil` for no limit. Zero takes the stripes only if all of them are
    ///     free.
    ///   - onPosition: Called for each stripe, as by a ``MultiLock``.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Throws: What ``MultiLock/acquire(timeout:onPosition:file:line:)`` throws;
    ///   ``LockError/stripesDisagree(_:expected:found:)``; ``LockError/session(_:)`` with `invalidArgument` for no key,
    ///   or for more than ``MultiLock/maximumPaths`` stripes at once.
    public func acquire(
        _ keys: [String],
        timeout: Duration? = nil,
        onPosition: (@Sendable (QueuePosition) -> Void)? = nil,
        file: String = #fileID,
        line: Int = #line
    ) async throws(LockError) -> Lease {
        let begin = ContinuousClock.now
        while true {
            let layout = current
            let lock: MultiLock
            do throws(ZooKeeperError) {
                lock = try self.lock(keys.map { layout.path(ofStripe: layout.stripe(of: $0), at: path) }, layout)
            } catch {
                throw .session(error)
            }
            let rest = timeout?.rest(since: begin)
            do throws(LockError) {
                return try await lock.acquire(timeout: rest, onPosition: onPosition, file: file, line: line)
            } catch {
                guard let transition, case .stripesDisagree(_, _, let found) = error else { throw error }
                guard transition.learn(found, after: layout) else {
                    throw .stripesDisagree(path, expected: self.layout, found: found)
                }
            }
        }
    }

    /// Takes the stripes of all `keys` if all of them are free; otherwise returns `nil`. See
    /// ``MultiLock/tryAcquire(file:line:)``.
    public func tryAcquire(
        _ keys: [String], file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await tryAcquire(keys, timeout: .zero, file: file, line: line)
    }

    /// Waits for the stripes of all `keys` for at most `timeout`; returns `nil` if they were not obtained by then. See
    /// ``DistributedLock/tryAcquire(timeout:file:line:)``.
    ///
    /// - Throws: What ``acquire(_:timeout:onPosition:file:line:)`` throws, except `timedOut`.
    public func tryAcquire(
        _ keys: [String], timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(keys, timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding the stripe of `key`. Works like
    /// ``DistributedLock/withLock(timeout:isolation:file:line:_:)`` in all respects.
    ///
    /// - Throws: What ``acquire(_:timeout:onPosition:file:line:)`` throws; what `body` throws;
    ///   ``LockError/lost(_:_:token:)``.
    public func withLock<R>(
        _ key: String,
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await withLocks([key], timeout: timeout, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the stripe of `key` if the stripe is free; otherwise returns `nil` without running it.
    ///
    /// - Throws: What ``withLock(_:timeout:isolation:file:line:_:)`` throws, except `timedOut`.
    public func withLockIfAvailable<R>(
        _ key: String,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLocksIfAvailable([key], isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the stripe of `key` if it is obtained within `timeout`; otherwise returns `nil` without running it. See
    /// ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withLock(_:timeout:isolation:file:line:_:)`` throws, except a `timedOut` of this lock.
    public func withLockIfAvailable<R>(
        _ key: String,
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLocksIfAvailable(
            [key], timeout: timeout, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the stripes of all `keys`: all of them or none.
    ///
    /// - Throws: What ``withLock(_:timeout:isolation:file:line:_:)`` throws.
    public func withLocks<R>(
        _ keys: [String],
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await joinOrAcquire(keys, timeout: timeout, file: file, line: line).run(body, isolation: isolation)
    }

    /// Runs `body` while holding the stripes of all `keys` if all of them are free; otherwise returns `nil` without
    /// running it.
    ///
    /// - Throws: What ``withLock(_:timeout:isolation:file:line:_:)`` throws, except `timedOut`.
    public func withLocksIfAvailable<R>(
        _ keys: [String],
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLocksIfAvailable(keys, timeout: .zero, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the stripes of all `keys` if they are obtained within `timeout`; otherwise returns `nil` without running
    /// it.
    ///
    /// - Throws: What ``withLockIfAvailable(_:timeout:isolation:file:line:_:)`` throws.
    public func withLocksIfAvailable<R>(
        _ keys: [String],
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await unlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(keys, timeout: timeout, file: file, line: line)
        }?.run(body, isolation: isolation)
    }

    /// Joins the lease of an enclosing body if that covers the stripes of `keys`; otherwise acquires the stripes.
    func joinOrAcquire(
        _ keys: [String], timeout: Duration?, file: String, line: Int
    ) async throws(LockError) -> HeldKeys {
        let begin = ContinuousClock.now
        let enclosing = HeldKeys.enclosing(in: self)
        // The layout cannot change while a stripe is held.
        if let held = enclosing.last { _ = transition?.learn(held.layout, after: current) }
        if timeout.map({ $0 > .zero }) ?? true, let outer = HeldKeys.joinable(for: keys, among: enclosing),
            outer.layout == current, let joined = try await outer.join(keys, timeout: timeout, file: file, line: line)
        {
            return joined
        }
        let lease = try await acquire(keys, timeout: timeout?.rest(since: begin), file: file, line: line)
        return HeldKeys(keys, at: path, layout: current, lease: lease)
    }
}

extension ZooKeeperClient {
    /// Returns a striped lock with `stripes` stripes at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public func stripedLock(
        _ path: String, stripes: Int, options: StripedLock.Options = .init()
    ) throws(ZooKeeperError) -> StripedLock {
        try StripedLock(NodePath(path), stripes: stripes, client: self, options: options)
    }
}
