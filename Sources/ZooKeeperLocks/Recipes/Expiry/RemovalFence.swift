import ZooKeeper

/// Lets only one removal at a time delete results under a parent.
///
/// A znode's version restarts when it is recreated. If two removals both read an old result, and a caller stored a new
/// one after the first delete, the second delete could pass its version check and remove the new result. A lock
/// prevents this. In a full quota, where no znode can be created, the parent's version takes the place of the lock.
struct RemovalFence: Sendable {
    static let lockName: String = "%removal"
    /// The `version` of a fence with a lease, which checks that lease instead of the parent.
    private static let unusedVersion: Int32 = -1

    /// The servers' time when the removal began, in milliseconds.
    let time: Int64
    let lease: Lease?
    private let parent: NodePath
    private let version: Int32
    /// An instant after the servers have reported `time`.
    private let start: ContinuousClock.Instant

    /// The servers' present time in milliseconds, or slightly less.
    var now: Int64 { time + (ContinuousClock.now - start).milliseconds }

    /// Runs `body` with a fence, which keeps two removals from deleting results at the same time. The fence is a lock,
    /// or the parent's version if a full quota prevents the creation of the lock's znodes.
    ///
    /// - Parameter isHousekeeping: Whether this is a sweep in the background, which does not wait for another removal.
    /// - Returns: `nil` if such a sweep finds the lock held, or if the quota is full, and the parent is missing or
    ///   another removal may be running.
    static func with<Value: Sendable>(
        under parent: NodePath, on client: ZooKeeperClient, isHousekeeping: Bool = false,
        _ body: (RemovalFence) async throws -> Value
    ) async throws -> Value? {
        var configuration = QueueConfiguration(sharesResult: true, recipe: .runOnce)
        configuration.pathIsTemporary = true
        configuration.isHousekeeping = isHousekeeping
        configuration.isLongRunning = isHousekeeping
        let lock = try DistributedLock(parent.appending(lockName), client: client, configuration: configuration)
        func run(holding lease: Lease) async throws -> Value {
            let fence = try await lease.perform(on: parent) { () async throws(ZooKeeperError) in
                try await RemovalFence(holding: lease, under: parent)
            }
            return try await body(fence)
        }
        do {
            guard isHousekeeping else { return try await lock.withLock { try await run(holding: $0) } }
            // A shutdown would cancel a body, so the sweep has none.
            guard let lease = try await lock.tryAcquire() else { return nil }
            let result = await Result(awaiting: { try await run(holding: lease) })
            await lease.release()
            return try result.get()
        } catch LockError.session(let error) where error.code == .quotaExceeded {
            let fence = try await CallPlan.unlimited.perform(with: client, on: parent) {
                () async throws(ZooKeeperError) -> RemovalFence? in
                guard let fence = try await raisingVersion(of: parent, client)?.fence else { return nil }
                // A removal may have acquired the lock before the quota was full.
                let contenderCount = try await client.exists(lock.path)?.numChildren ?? 0
                return contenderCount == 0 ? fence : nil
            }
            guard let fence else { return nil }
            return try await body(fence)
        }
    }

    /// Creates the fence of a removal that holds the lock, and tries to stop any removal that began without it.
    ///
    /// Such a removal, which found the quota full, checks the parent's version with its deletes, so raising that
    /// version makes them fail. This is done only if the client may write the parent and finds no data there, so that
    /// it never disturbs an application.
    private init(holding lease: Lease, under parent: NodePath) async throws(ZooKeeperError) {
        self.lease = lease
        self.parent = parent
        version = Self.unusedVersion
        // The servers' clock has dated the results, so the removal takes its start time from that clock too.
        time = try await lease.client.get(lease.node).stat.ctime
        start = .now
        // A version of 0 shows that no removal has begun without the lock.
        guard let version = try await lease.client.exists(parent)?.version, version != 0 else { return }
        do {
            guard let (data, stat) = try await lease.client.getIfExists(parent), PathMark.isBlank(data) else { return }
            try await lease.client.direct.set(parent, data: data, version: stat.version)
        } catch {
            // After `badVersion`, another write has already raised the version.
            guard error.code == .badVersion || error.code == .notAuthorized else { throw error }
        }
    }

    private init(parent: NodePath, writtenWith stat: Stat) {
        time = stat.mtime
        start = .now
        lease = nil
        self.parent = parent
        version = stat.version
    }

    /// Returns a fence without a lock, and the parent's previous `Stat`. It raises the parent's version by writing the
    /// same data back, so its deletes fail once another removal has raised that version again.
    ///
    /// - Returns: `nil` if the parent is missing, or another client wrote to it first.
    static func raisingVersion(of parent: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError)
        -> (fence: RemovalFence, previous: Stat)?
    {
        do {
            let (data, old) = try await client.get(parent)
            let new = try await client.direct.set(parent, data: data, version: old.version)
            return (RemovalFence(parent: parent, writtenWith: new), old)
        } catch  where error.code == .badVersion || error.code == .noNode {
            return nil
        }
    }

    func listChildren(on client: ZooKeeperClient) async throws(LockError) -> [String] {
        try await CallPlan.unlimited.retry(with: client, on: parent, holding: lease) {
            () async throws(ZooKeeperError) in
            try await client.children(parent)
        }
    }

    /// Appends the operation that fails if another removal may have begun.
    func `guard`(_ transaction: Transaction) -> Transaction {
        if let lease { return lease.guard(transaction) }
        var guarded = transaction
        guarded.check(parent, version: version)
        return guarded
    }
}
