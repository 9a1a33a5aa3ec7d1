import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct PermitWakeUpTests {
    /// The second waiter never wakes its successor, as if it were slow or had crashed. Waiters of the first one's
    /// client must proceed even if that znode cannot be touched.
    @Test(arguments: [false, true]) func freePermitsAreGrantedWithoutWaitingForEachPredecessor(sharesClient: Bool)
        async throws
    {
        let ensemble = MemoryEnsemble()
        var others: [ZooKeeperClient] = []
        for _ in 0..<9 { others.append(try await ensemble.connect()) }
        try await ensemble.with { [others] client in
            let semaphore = try client.semaphore("/exports", permits: 10)
            let all = try await semaphore.acquire(permits: 10)
            var waiters = [try await queuedWaiter(semaphore)]
            let prefix = try NodePath("/exports/_c_\(String(repeating: "a", count: 32))-permits-1-")
            let silent = try await client.create(
                prefix, data: [7], mode: .ephemeralSequential, acl: [sharesClient ? .readable : .open]
            ).path
            for other in others {
                waiters.append(
                    try await queuedWaiter(sharesClient ? semaphore : other.semaphore("/exports", permits: 10)))
            }
            await all.release()
            var leases: [Lease] = []
            for waiter in waiters.dropLast() { leases.append(try await waiter.value(within: .seconds(60))) }
            #expect(try await client.get(silent).data == [7])
            for lease in leases { #expect(try #require(try await client.exists(lease.node)).version <= 1) }
            let blocked = try #require(try await client.queue(of: semaphore.path).waiting.first)
            #expect(try await client.exists(blocked.node)?.version == 0)
            for lease in leases { await lease.release() }
            try await waiters.last?.value.release()
        }
        for other in others { await other.close() }
    }

    @Test func revocationRequestOfAWaiterSurvivesItsWakeUp() async throws {
        let ensemble = MemoryEnsemble()
        let other = try await ensemble.connect()
        try await ensemble.with { client in
            let semaphore = try client.semaphore("/exports", permits: 3)
            let all = try await semaphore.acquire(permits: 3)
            var waiters: [Task<Lease, any Error>] = []
            for user in [client, other, other] {
                waiters.append(try await queuedWaiter(user.semaphore("/exports", permits: 3)))
            }
            let second = try #require(try await client.queue(of: semaphore.path).waiting.dropFirst().first)
            let request = Array("__REVOKE__".utf8)
            try await client.set(second.node, data: request)
            await all.release()
            var leases: [Lease] = []
            for waiter in waiters { leases.append(try await waiter.value(within: .seconds(60))) }
            #expect(try await client.get(second.node).data == request)
            for lease in leases { await lease.release() }
        }
        await other.close()
    }

    /// Returns once the waiter has listed the queue before and after setting its watch.
    private func queuedWaiter(_ semaphore: DistributedSemaphore) async throws -> Task<Lease, any Error> {
        let (positions, feed) = AsyncStream.makeStream(of: QueuePosition.self)
        let waiter = Task { try await semaphore.acquire(onPosition: { feed.yield($0) }) }
        for await _ in positions.prefix(2) {}
        return waiter
    }
}

extension Task where Failure == any Error {
    fileprivate func value(within limit: Duration) async throws -> Success {
        try await within(limit) {
            try await withTaskCancellationHandler {
                try await value
            } onCancel: {
                cancel()
            }
        }
    }
}
