import ZooKeeper
import ZooKeeperLocks

/// The recipes that have a method which returns `nil` for a busy lock, for tests that apply to all of them.
enum OptionalRecipe: CaseIterable, Sendable {
    case lock, reentrant, turn, key, keys, writeLock, permit, multiLock, stripe, wrapper

    private struct Wrapper: Lockable {
        let lock: DistributedLock
        func acquireLease(timeout: Duration?) async throws -> Lease { try await lock.acquire(timeout: timeout) }
    }

    /// Runs `body` under this recipe's lease, or returns `nil`.
    func run(
        on client: ZooKeeperClient, timeout: Duration, _ body: (Lease) async throws -> Bool = { _ in true }
    ) async throws -> Bool? {
        let path = "/resource"
        switch self {
        case .lock: return try await client.lock(path).withLockIfAvailable(timeout: timeout, body)
        case .reentrant:
            return try await client.lock(path, options: .init(isReentrant: true))
                .withLockIfAvailable(timeout: timeout, body)
        case .turn:
            return try await client.lock(path, options: .init(fairness: .perProcess(maxConsecutive: 10)))
                .withLockIfAvailable(timeout: timeout, body)
        case .key: return try await client.keyedLock(path).withLockIfAvailable("a", timeout: timeout, body)
        case .keys: return try await client.keyedLock(path).withLocksIfAvailable(["a", "b"], timeout: timeout, body)
        case .writeLock:
            return try await client.readWriteLock(path).writeLock.withLockIfAvailable(timeout: timeout, body)
        case .permit:
            return try await client.semaphore(path, permits: 1).withPermitsIfAvailable(timeout: timeout, body)
        case .multiLock:
            return try await client.multiLock([path + "-too", path]).withLocksIfAvailable(timeout: timeout, body)
        case .stripe:
            return try await client.stripedLock(path, stripes: 1).withLockIfAvailable("a", timeout: timeout, body)
        case .wrapper: return try await Wrapper(lock: client.lock(path)).withLockIfAvailable(timeout: timeout, body)
        }
    }
}
