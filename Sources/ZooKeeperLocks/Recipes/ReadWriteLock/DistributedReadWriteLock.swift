import Locking
public import ZooKeeper

/// A fair lock across processes and machines that many contenders may hold for reading, or one for writing.
///
/// ```swift
/// let catalogue = try client.readWriteLock("/shop/catalogue")
/// let price = try await catalogue.readLock.withLock { lease in try await prices.look(up: sku) }
/// try await catalogue.writeLock.withLock(timeout: .seconds(5)) { lease in
///     try await prices.replaceAll(token: lease.fencingToken)
/// }
/// ```
///
/// Contenders are served in the order in which they ask: a reader waits for every writer ahead of it, a writer for
/// everybody ahead. So a steady stream of readers does not keep writers out, nor the other way round. Each contender
/// watches only the one that it waits for; for a reader that is the nearest writer.
///
/// The queue and its names are those of Apache Curator's `InterProcessReadWriteLock` (`_c_<uuid>-__READ__<number>`,
/// `-__WRIT__`), so both may use one path. With ``ContenderNaming/kazoo`` they are those of kazoo's `ReadLock` and
/// `WriteLock`. A ``DistributedLock`` on the same path is one more writer.
///
/// With ``DistributedLock/Options/isReentrant`` a `withLock` inside the body of another one joins its lease: a reader
/// joins a reader or a writer, a writer joins a writer. Without that option, and always for a writer inside a reader, a
/// call that would wait for itself is refused at once, with ``LockError/wouldDeadlock(_:_:)``:
///
/// - asking for the write lock inside the body of a `withLock` that holds either lock;
/// - asking for the read lock inside the body of a `withLock` that holds the write lock;
/// - asking for the read lock inside the body of a `withLock` that holds the read lock, if a writer waits in between.
///
/// A task that was started inside such a body counts as inside as long as the body's lease is held, since the body may
/// be waiting for it. Use a detached task for work that the body does not wait for. A writer becomes a reader with
/// ``Lease/downgrade()``. A reader cannot become a writer, since two readers that want to would wait for each other.
///
/// Like a ``DistributedLock``, the lock is a value without state of its own.
public struct DistributedReadWriteLock: Sendable {
    /// The settings of both sides; the same as those of a lock.
    public typealias Options = DistributedLock.Options

    /// The path of the lock.
    public let path: NodePath
    /// The client whose session holds the lock.
    public let client: ZooKeeperClient
    /// The settings that the lock was created with.
    public let options: Options
    /// The lock for reading, which readers can hold together. Its ``Lease/fencingToken`` tells leases apart, but does
    /// not fence, since valid holders overlap.
    public let readLock: Side
    /// The lock for writing, which one writer holds alone. Its ``Lease/fencingToken`` is larger than that of every
    /// earlier holder.
    public let writeLock: Side

    /// Creates a read/write lock at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public init(_ path: NodePath, client: ZooKeeperClient, options: Options = Options()) throws(ZooKeeperError) {
        self.path = path
        self.client = client
        self.options = options
        readLock = try Side(
            entrance: QueueEntrance(
                path, client: client, configuration: QueueConfiguration(options),
                policy: QueuePolicy(claim: .read, naming: options.naming),
                operation: "read lock"))
        writeLock = try Side(
            entrance: QueueEntrance(
                path, client: client, configuration: QueueConfiguration(options),
                policy: QueuePolicy(claim: .write, naming: options.naming),
                operation: "write lock"))
    }

    /// One of the two ways to hold a ``DistributedReadWriteLock``.
    public struct Side: Sendable {
        let entrance: QueueEntrance

        /// Waits for the lock. Works like ``DistributedLock/acquire(timeout:onPosition:file:line:)`` in all respects.
        ///
        /// - Parameters:
        ///   - timeout: The longest time to wait in all; `nil` for no limit. Zero takes the lock only if it is free.
        ///   - onPosition: Called when the contender enters the queue, and whenever it has looked at the queue again.
        ///     Runs on a thread of the client and must not block. A reader may hold with others ahead of it.
        ///   - file: The file of the call, named in the log if the lease is dropped without a release.
        ///   - line: The line of the call, for the same.
        /// - Throws: What a ``DistributedLock`` throws; ``LockError/wouldDeadlock(_:_:)`` inside the body of a
        ///   `withLock` of the same lock.
        public func acquire(
            timeout: Duration? = nil,
            onPosition: (@Sendable (QueuePosition) -> Void)? = nil,
            file: String = #fileID,
            line: Int = #line
        ) async throws(LockError) -> Lease {
            guard let outer = enclosingLease else {
                return try await entrance.acquire(timeout: timeout, onPosition: onPosition, file: file, line: line)
            }
            try refuse(outer)
            // Only a try: a contender in the way may wait for the outer lease.
            if let lease = try await entrance.tryAcquire(file: file, line: line) { return lease }
            throw .wouldDeadlock(
                entrance.path,
                "this task already holds the read lock, and a writer in between waits for it: use the outer lease")
        }

        /// Takes the lock if it is free; otherwise returns `nil`. See ``DistributedLock/tryAcquire(file:line:)``.
        public func tryAcquire(file: String = #fileID, line: Int = #line) async throws(LockError) -> Lease? {
            if let outer = enclosingLease { try refuse(outer) }
            return try await entrance.tryAcquire(file: file, line: line)
        }

        /// Waits for the lock for at most `timeout`; returns `nil` if it was not obtained by then. See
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

        /// Runs `body` while holding the lock. Works like ``DistributedLock/withLock(timeout:isolation:file:line:_:)``
        /// in all respects.
        ///
        /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws; what `body` throws;
        ///   ``LockError/lost(_:_:token:)``.
        public func withLock<R>(
            timeout: Duration? = nil,
            isolation: isolated (any Actor)? = #isolation,
            file: String = #fileID,
            line: Int = #line,
            _ body: (Lease) async throws -> sending R
        ) async throws -> sending R {
            try await joinOrAcquire(timeout: timeout, file: file, line: line).run(body, isolation: isolation)
        }

        /// Runs `body` while holding the lock if it can be obtained at once; otherwise returns `nil` without running
        /// it.
        ///
        /// - Throws: What ``withLock(timeout:isolation:file:line:_:)`` throws, except `timedOut`.
        public func withLockIfAvailable<R>(
            isolation: isolated (any Actor)? = #isolation,
            file: String = #fileID,
            line: Int = #line,
            _ body: (Lease) async throws -> sending R
        ) async throws -> sending R? {
            try await unlessTimedOut { () async throws(LockError) in
                try await joinOrAcquire(timeout: .zero, onlyIfAvailable: true, file: file, line: line)
            }?.run(body, isolation: isolation)
        }

        /// Runs `body` while holding the lock if it is obtained within `timeout`; otherwise returns `nil` without running
        /// it. See ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
        ///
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

        func joinOrAcquire(
            timeout: Duration?, onlyIfAvailable: Bool = false, file: String, line: Int
        ) async throws(LockError) -> QueueEntrance.BodyLease {
            try await entrance.joinOrAcquire(timeout: timeout, file: file, line: line) {
                rest, _ async throws(LockError) in
                guard onlyIfAvailable else { return try await acquire(timeout: rest, file: file, line: line) }
                // A reader inside a reader is told that the lock is not available, rather than that it would wait for
                // itself.
                if let lease = try await tryAcquire(file: file, line: line) { return lease }
                throw .timedOut(entrance.path, ahead: nil, holder: nil)
            }
        }

        /// The innermost lease on either side of this lock whose body the current task runs in, or was started from.
        private var enclosingLease: Lease? {
            EnclosingLeases(of: entrance.client).leases(on: entrance.path).last {
                $0.claim == .read || $0.claim == .write
            }
        }

        private func refuse(_ outer: Lease) throws(LockError) {
            switch (outer.claim, entrance.policy.claim) {
            case (.read, .read): return
            case (.read, _):
                throw .wouldDeadlock(
                    entrance.path,
                    "a reader cannot become a writer: release the read lock first, "
                        + "or take the write lock from the start and downgrade()")
            case (_, .read):
                throw .wouldDeadlock(
                    entrance.path, "this task already holds the write lock: downgrade() that lease to read")
            default:
                throw .wouldDeadlock(
                    entrance.path, "this task already holds the write lock: use the outer lease")
            }
        }
    }
}

extension Lease {
    /// The claim of the lease. It changes when a writer becomes a reader.
    var claim: Claim { contender.state.withLock { $0.grant?.claim } ?? contender.entrance.policy.claim }

    /// Turns a held write lock into a read lock. Nobody else can write in between.
    ///
    /// One transaction puts a reader's znode into the writer's place, ahead of everybody who waits. Readers right
    /// behind it may then enter, while the next writer also waits for this lease. Do not write any more once you call
    /// this, since others may be reading. The lease stays the same, with its ``fencingToken`` and everything that was
    /// begun under it; only its ``node`` changes. It is released once.
    ///
    /// The downgrade goes on through lost connections, until it is done or the lease is over. Cancelling the calling
    /// task does not end it early.
    ///
    /// - Throws: ``LockError/lost(_:_:token:)`` or ``LockError/released(_:)`` if the lease is over.
    ///   ``LockError/session(_:)`` with `invalidArgument` if the lease is not that of a write lock, is already a
    ///   reader's, has joined another lease, or has the naming ``ContenderNaming/kazoo``, since kazoo has no downgrade.
    ///   ``LockError/session(_:)`` also if ZooKeeper refuses, for example because the right to create is missing: the
    ///   lock is then still held for writing.
    public func downgrade() async throws(LockError) {
        try checkHeld()
        guard !isNested else {
            throw .session(
                ZooKeeperError(
                    .invalidArgument, operation: "downgrade", path: node,
                    detail: "this lease has joined another one, whose body may go on writing: downgrade that one"))
        }
        let result = await contender.downgrade()
        guard case .failure(let failure) = result else { return }
        try checkHeld()
        // Somebody may have deleted the writer's znode, although no event has reported it yet.
        if failure.code == .noNode { throw .lost(path, .nodeDeleted, token: fencingToken) }
        let refusal =
            failure.code == .invalidArgument
            ? RequestFailure(
                .invalidArgument,
                detail:
                    "only the lease of a write lock can be downgraded, only once, and not with the naming `.kazoo`")
            : failure
        throw .session(refusal.error(operation: "downgrade", path: node))
    }
}

extension ZooKeeperClient {
    /// Returns the read/write lock at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public func readWriteLock(
        _ path: String, options: DistributedReadWriteLock.Options = .init()
    ) throws(ZooKeeperError) -> DistributedReadWriteLock {
        try DistributedReadWriteLock(NodePath(path), client: self, options: options)
    }
}
