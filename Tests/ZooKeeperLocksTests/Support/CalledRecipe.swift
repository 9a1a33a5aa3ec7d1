import ZooKeeper
import ZooKeeperLocks

/// One way to call each recipe, always at or below `/r`.
enum CalledRecipe: CaseIterable {
    case lock, lease, optional, generic, reentrant, turn, key, keys, reader, reentrantWriter, permit, replacedPermit,
        multiLock,
        stripe
    case election, job, result, batch, changePermits, changeStripes

    /// Holds what the call requests.
    func block(through client: ZooKeeperClient) async throws -> any Sendable {
        switch self {
        case .key, .keys, .multiLock, .result: try await client.lock("/r/lock").acquire()
        case .permit, .replacedPermit, .changePermits: try await client.semaphore("/r", permits: 2).acquire(permits: 2)
        case .stripe, .changeStripes: try await client.stripedLock("/r", stripes: 1).acquire(["a"])
        case .batch: try await client.batchClaim("/r").claim(["a"], upTo: 1)
        default: try await client.lock("/r").acquire()
        }
    }

    /// Calls `body` if the recipe runs its body while it holds the lock.
    func call(on client: ZooKeeperClient, timeout: Duration?, _ body: () -> Void = {}) async throws {
        let (reentrant, turns) = (
            DistributedLock.Options(isReentrant: true),
            DistributedLock.Options(fairness: .perProcess(maxConsecutive: 2))
        )
        switch self {
        case .lock: try await client.lock("/r").withLock(timeout: timeout) { if $0.isHeld { body() } }
        case .lease:
            let lease = try await client.lock("/r").acquire(timeout: timeout)
            if lease.isHeld { body() }
            await lease.release()
        case .optional:
            try await client.lock("/r").withLockIfAvailable(timeout: timeout ?? .seconds(600)) {
                if $0.isHeld { body() }
            }
        case .generic:
            let lock: some Lockable = try client.lock("/r")
            try await lock.withLockIfAvailable(timeout: timeout ?? .seconds(600)) {
                if (try? $0.checkHeld()) != nil { body() }
            }
        case .reentrant:
            try await client.lock("/r", options: reentrant).withLock(timeout: timeout) { if $0.isHeld { body() } }
        case .turn: try await client.lock("/r", options: turns).withLock(timeout: timeout) { if $0.isHeld { body() } }
        case .key: try await client.keyedLock("/r").withLock("lock", timeout: timeout) { if $0.isHeld { body() } }
        case .keys:
            try await client.keyedLock("/r").withLocks(["lock", "b"], timeout: timeout) { if $0.isHeld { body() } }
        case .reader:
            try await client.readWriteLock("/r").readLock.withLock(timeout: timeout) { if $0.isHeld { body() } }
        case .reentrantWriter:
            try await client.readWriteLock("/r", options: reentrant).writeLock.withLock(timeout: timeout) {
                if $0.isHeld { body() }
            }
        case .permit:
            try await client.semaphore("/r", permits: 2).withPermits(timeout: timeout) { if $0.isHeld { body() } }
        case .replacedPermit:
            try await client.semaphore("/r", permits: 1, replacing: 2).withPermits(timeout: timeout) {
                if $0.isHeld { body() }
            }
        case .multiLock:
            try await client.multiLock(["/r/lock", "/r/b"]).withLocks(timeout: timeout) { if $0.isHeld { body() } }
        case .stripe:
            try await client.stripedLock("/r", stripes: 1).withLock("a", timeout: timeout) { if $0.isHeld { body() } }
        case .election: try await client.election("/r").withLeadership(timeout: timeout) { if $0.isHeld { body() } }
        case .job: try await client.schedule("/r", every: .seconds(1)).run { _, lease in if lease.isHeld { body() } }
        case .result: try await client.runOnce("/r").run(timeout: timeout) { if $0.isHeld { body() } }
        case .batch:
            try await client.batchClaim("/r").withBatch(of: ["a"], upTo: 1, timeout: timeout) {
                if $0.isHeld { body() }
            }
        case .changePermits: try await client.changePermits(of: "/r", to: 3, timeout: timeout)
        case .changeStripes: try await client.changeStripes(of: "/r", to: 3, timeout: timeout)
        }
    }
}
