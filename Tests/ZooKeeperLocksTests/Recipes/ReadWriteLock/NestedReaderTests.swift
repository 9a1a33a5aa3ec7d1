import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests a reader that requests the read lock again while a writer is waiting for it to release.
@Suite(.lightweight) struct NestedReaderTests {
    @Test func tryReturnsNilButAZeroTimeoutThrowsWouldDeadlock() async throws {
        try await MemoryEnsemble().with { client in
            let table = try client.readWriteLock("/table")
            let reader = table.readLock
            try await reader.withLock { _ in
                let writer = Task.detached { try await table.writeLock.acquire() }
                try await waitForChildren(of: table.path, client, count: 2)

                #expect(try await reader.tryAcquire() == nil)
                #expect(try await reader.withLockIfAvailable { _ in true } == nil)
                let generic: any Lockable = reader
                let result = try await generic.withLockIfAvailable { _ in true }
                #expect(result == nil)
                let errors = [
                    await #expect(throws: LockError.self) {
                        _ = try await generic.withLockIfAvailable(timeout: .zero) { _ in true }
                    },
                    await #expect(throws: LockError.self) { _ = try await reader.tryAcquire(timeout: .zero) },
                    await #expect(throws: LockError.self) {
                        _ = try await reader.withLockIfAvailable(timeout: .zero) { _ in true }
                    },
                ]
                for error in errors {
                    if case .wouldDeadlock? = error { continue }
                    Issue.record("expected wouldDeadlock, got \(error as Any)")
                }
                writer.cancel()
                _ = await writer.result
            }
        }
    }
}
