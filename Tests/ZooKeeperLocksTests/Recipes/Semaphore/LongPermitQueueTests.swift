import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

/// These queues are long enough for a client to probe their front instead of listing them.
@Suite(.lightweight, .serialized) struct LongPermitQueueTests {
    private static let path = "/exports"

    /// Waiters that each request one permit.
    private struct Waiters {
        private let semaphore: DistributedSemaphore
        private let granted = Recorder<Lease>()
        private let grants = AsyncStream.makeStream(of: Void.self)
        private var takenCount = 0

        init(_ count: Int, for semaphore: DistributedSemaphore) async throws {
            self.semaphore = semaphore
            let before = try await semaphore.client.contenders(semaphore.path).count
            for _ in 0..<count {
                Task { [granted, feed = grants.continuation] in
                    granted.append(try await semaphore.acquire())
                    feed.yield()
                }
            }
            try await waitForChildren(of: semaphore.path, semaphore.client, count: before + count)
        }

        /// Returns the next leases, and checks that their znodes exist and that no further lease has been granted.
        mutating func take(_ count: Int) async throws -> [Lease] {
            for await _ in grants.stream.prefix(count) {}
            let taken = granted.all.dropFirst(takenCount).prefix(count)
            takenCount += count
            for lease in taken { #expect(try await semaphore.client.exists(lease.node) != nil) }
            #expect(granted.all.count == takenCount)
            return Array(taken)
        }
    }

    /// Inserts a reserve from another client, whose listings the waiters do not share.
    private func reserve(from old: Int, to new: Int, _ ensemble: MemoryEnsemble) async throws {
        try await ensemble.with { updated in
            let lease = try await updated.semaphore(Self.path, permits: new, replacing: old).tryAcquire()
            #expect(lease == nil)
        }
    }

    @Test func longHolderKeepsOnlyItsOwnPermitWhileTheQueuePasses() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore(Self.path, permits: 2)
            let long = try await semaphore.acquire()
            var current = try await semaphore.acquire()
            var waiters = try await Waiters(150, for: semaphore)
            for _ in 0..<150 {
                await current.release()
                current = try await waiters.take(1)[0]
            }
            for lease in [long, current] { await lease.release() }
            // Only an unused watch on the semaphore's path may remain.
            try await waitUntil { try #require(client.currentSession).watchBytes <= 4 + Self.path.utf8.count }
        }
    }

    @Test func reserveThatIsInsertedWhileTheQueuePassesWithholdsItsPermits() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let semaphore = try client.semaphore(Self.path, permits: 3)
            let all = try await semaphore.acquire(permits: 3)
            var waiters = try await Waiters(200, for: semaphore)
            await all.release()
            var held = try await waiters.take(3)
            try await reserve(from: 3, to: 1, ensemble)
            for _ in 0..<20 {
                for lease in held { await lease.release() }
                held = try await waiters.take(1)
            }
        }
    }

    @Test func firstWaiterThatNeedsNewlyReservedPermitsFailsWithoutAnyRelease() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let semaphore = try client.semaphore(Self.path, permits: 5)
            let holders = [try await semaphore.acquire(), try await semaphore.acquire()]
            let large = Task { try await semaphore.acquire(permits: 5) }
            try await waitForChildren(of: semaphore.path, client, count: 3)
            var waiters = try await Waiters(300, for: semaphore)
            // From this release on, the first waiter relies on the front instead of a watch on the whole queue.
            await holders[0].release()
            for _ in 0..<5 { _ = try await client.exists(semaphore.path) }

            try await reserve(from: 5, to: 3, ensemble)
            await #expect(throws: LockError.self) { try await large.value }
            _ = try await waiters.take(2)
            await holders[1].release()
        }
    }

    @Test func waiterWhoseZnodeIsDeletedNearTheFrontRejoinsAtTheEnd() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore(Self.path, permits: 2)
            let all = try await semaphore.acquire(permits: 2)
            var waiters = try await Waiters(150, for: semaphore)
            await all.release()
            var held = try await waiters.take(2)
            for waiter in try await client.queue(of: semaphore.path).waiting.prefix(2) {
                try await client.delete(waiter.node)
            }
            try await waitForChildren(of: semaphore.path, client, count: 150)
            for _ in 0..<74 {
                for lease in held { await lease.release() }
                held = try await waiters.take(2)
            }
        }
    }

    @Test(arguments: 0..<6 as Range<UInt64>) func randomFaultsNeitherExceedThePermitsNorStopTheQueue(seed: UInt64)
        async throws
    {
        var random = SeededGenerator(seed: seed)
        let ensemble = MemoryEnsemble()
        var clients: [ZooKeeperClient] = []
        for _ in 0..<3 { clients.append(try await ensemble.connect()) }
        let permits = Int.random(in: 1...4, using: &random)
        let head = try await clients[0].semaphore(Self.path, permits: permits).acquire(permits: permits)
        let used = Locked(0)
        let (ends, feed) = AsyncStream.makeStream(of: Void.self)
        let waiters = try (0..<200).map { _ in
            let semaphore = try clients[Int.random(in: 0..<3, using: &random)].semaphore(Self.path, permits: permits)
            let weight = Int.random(in: 1...permits, using: &random)
            let reads = Int.random(in: 0..<4, using: &random)
            return Task { @Sendable in
                defer { feed.yield() }
                let lease = try await semaphore.acquire(permits: weight)
                let total = used.withLock {
                    $0 += weight
                    return $0
                }
                #expect(total <= permits)
                for _ in 0..<reads { _ = try? await semaphore.client.exists(.root) }
                used.withLock { $0 -= weight }
                await lease.release()
            }
        }
        try await waitForChildren(of: NodePath(Self.path), clients[0], count: waiters.count + 1)
        await head.release()

        for await _ in ends.prefix(waiters.count) {
            switch Int.random(in: 0..<40, using: &random) {
            case 0:
                let client = try #require(clients.randomElement(using: &random))
                try await ensemble.disconnect(client)
                try await ensemble.reconnect(client)
            case 1...4: waiters.randomElement(using: &random)?.cancel()
            default: break
            }
        }
        for waiter in waiters where !waiter.isCancelled { try await waiter.value }
        try await expectNoChildren(at: NodePath(Self.path), clients[0], within: .seconds(120))
        for client in clients { await client.close() }
    }
}
