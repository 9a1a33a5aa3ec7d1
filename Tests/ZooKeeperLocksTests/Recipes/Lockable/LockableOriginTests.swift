import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// A lease that is acquired through `Lockable` records the location of the call, for the log messages about it.
@Suite(.lightweight) struct LockableOriginTests {
    private func recipes(on client: ZooKeeperClient) throws -> [any Lockable<Lease>] {
        let shared = try client.readWriteLock("/shared")
        return [
            try client.lock("/lock"), shared.readLock, shared.writeLock, try client.semaphore("/permits", permits: 1),
            try client.multiLock(["/a", "/b"]),
        ]
    }

    private func expectOrigin(_ lease: Lease, line: Int = #line) {
        #expect(lease.origin.file == #fileID && lease.origin.line == line, "\(lease.origin)")
    }

    private func checked(_ lease: Lease, line: Int = #line) async {
        expectOrigin(lease, line: line)
        await lease.release()
    }

    @Test func everyMethodRecordsItsCaller() async throws {
        func generic(_ lock: some Lockable<Lease>) async throws {
            await checked(try await lock.acquireLease(timeout: nil))
        }
        try await MemoryEnsemble().with { client in
            for lock in try recipes(on: client) {
                await checked(try await lock.acquireLease(timeout: nil))
                try await generic(lock)
                try await lock.withLock { expectOrigin($0) }
                _ = try await lock.withLockIfAvailable { expectOrigin($0) }
                _ = try await lock.withLockIfAvailable(timeout: .seconds(600)) { expectOrigin($0) }
            }
            await checked(try await client.lock("/lock").acquireLease(timeout: nil))
        }
    }
}
