import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct LockSummaryTests {
    @Test func searchCountsTheHoldersOfEachLockWithoutItsWaiters() async throws {
        try await MemoryEnsemble().with { client in
            let (semaphore, shared) = (try client.semaphore("/l/full", permits: 3), try client.readWriteLock("/l/read"))
            var leases = [try await client.lock("/l/plain").acquire()]
            for _ in 0..<3 { leases.append(try await semaphore.acquire()) }
            for _ in 0..<2 { leases.append(try await shared.readLock.acquire()) }
            let waiter = Task { try await semaphore.acquire().release() }
            try await waitUntil { try await client.queue(of: semaphore.path).waiting.count == 1 }

            let locks = try await client.locks(under: "/l")
            #expect(locks.map(\.path.string) == ["/l/full", "/l/plain", "/l/read"])
            #expect(locks.map(\.holderCount) == [3, 1, 2])
            #expect(locks.map(\.waiting) == [1, 0, 0])

            let expected = locks.map { LockSummary(path: $0.path, holder: $0.holder, waiting: $0.waiting) }
            #expect(Set(locks) == Set(expected), "a summary that was created without a count must stay equal")
            for lease in leases { await lease.release() }
            try await waiter.value
        }
    }
}
