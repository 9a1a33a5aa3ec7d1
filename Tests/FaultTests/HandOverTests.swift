import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Counts the round trips from a release to the next grant, over a connection so slow that nothing else matters.
    @Suite(.patient, .serialized, .allowsForLateness(of: .milliseconds(50))) struct HandOvers {
        private static let roundTrip = Duration.milliseconds(500)
        private static let path = "/queue"

        /// What a contender asks for.
        enum Wish: Sendable {
            case lock, twoLocks, read, write, permit

            fileprivate func acquire(_ client: ZooKeeperClient) async throws -> Lease {
                switch self {
                case .lock: try await client.lock(path).acquire()
                case .twoLocks: try await client.multiLock([path, "/other"]).acquire()
                case .read: try await client.readWriteLock(path).readLock.acquire()
                case .write: try await client.readWriteLock(path).writeLock.acquire()
                case .permit: try await client.semaphore(path, permits: 1).acquire()
                }
            }
        }

        @Test(arguments: [Wish.lock, .twoLocks]) func aLockIsHandedOverInOneRoundTrip(wish: Wish) async throws {
            #expect(try await roundTrips(Array(repeating: wish, count: 5)) == [1, 1, 1, 1])
        }

        /// The first holder has not waited, and leaves no word in the parent. So the third one lists the queue, unless
        /// the second one's word is there first.
        @Test func withoutAHoldOnlyTheSecondHandOverMayTakeTwo() async throws {
            var counts = try await roundTrips(Array(repeating: .lock, count: 7), hold: .zero)
            #expect(counts.remove(at: 1) <= 2)
            #expect(counts == [1, 1, 1, 1, 1])
        }

        /// A writer may leave a reader in its place, and readers leave in any order.
        @Test func aWriterListsTheQueueUnlessOneReaderIsAllItWaitsFor() async throws {
            #expect(try await roundTrips([.write, .read, .write, .read]) == [1, 2, 1])
            #expect(try await roundTrips([.read, .write]) == [1])
            #expect(try await roundTrips([.write, .write]) == [2])
        }

        @Test func permitsAreCountedAgain() async throws {
            #expect(try await roundTrips([.permit, .permit]) == [2])
        }

        @Test func afterALongWaitOnlyTheNextForALockNeedsNoProof() async throws {
            #expect(try await roundTrips([.lock, .lock, .lock], outlastingLeases: true) == [1, 2])
            #expect(try await roundTrips([.write, .read], outlastingLeases: true) == [2])
        }

        /// Lets contenders queue, each with a client of its own, and hold one after the other.
        ///
        /// - Parameters:
        ///   - hold: How long each one holds.
        ///   - outlastingLeases: Whether the first one holds until the others' sessions have no lease left from entering.
        /// - Returns: The number of round trips that each hand-over took.
        private func roundTrips(
            _ wishes: [Wish], hold: Duration = roundTrip, outlastingLeases: Bool = false
        ) async throws -> [Int] {
            try await TestServer.withPatience { server, patient in
                try await FaultProxy.with(to: server) { proxy in
                    var configuration = patient.to(proxy.connectString)
                    if outlastingLeases { configuration.sessionTimeout = .seconds(10) }
                    return try await withClients(wishes.count, configuration) { clients in
                        let first = try await wishes[0].acquire(clients[0])
                        var waiters: [Task<Lease, any Error>] = []
                        for (wish, client) in zip(wishes, clients).dropFirst() {
                            waiters.append(Task { try await wish.acquire(client) })
                            try await untilChildren(of: NodePath(Self.path), clients[0], count: waiters.count + 1)
                        }
                        if outlastingLeases { try await Task.sleep(for: clients[0].sessionTimeout) }
                        await proxy.delay(Self.roundTrip / 2)
                        // Answers come in order: after these, the last one has listed the queue and set its watches.
                        for _ in 0..<2 { _ = try await clients.last?.exists(.root) }
                        let counts = try await handOver(first, to: waiters, hold: hold)
                        print("round trips of the hand-overs among \(wishes.map { "\($0)" }): \(counts)")
                        await proxy.pass()
                        return counts
                    }
                }
            }
        }

        private func handOver(_ first: Lease, to waiters: [Task<Lease, any Error>], hold: Duration) async throws
            -> [Int]
        {
            var (holder, counts) = (first, [Int]())
            for waiter in waiters {
                try await Task.sleep(for: hold)
                let (start, leaving) = (ContinuousClock.now, holder)
                async let released: Void = leaving.release()
                holder = try await waiter.value
                // A request that the grant waits for may have left a moment ahead of the release.
                counts.append(Int((ContinuousClock.now - start) / Self.roundTrip + 0.3))
                await released
            }
            await holder.release()
            return counts
        }

        private func withClients(
            _ count: Int, _ configuration: ZooKeeperClient.Configuration,
            _ body: @Sendable ([ZooKeeperClient]) async throws -> [Int]
        ) async throws -> [Int] {
            guard count > 0 else { return try await body([]) }
            return try await ZooKeeperClient.with(configuration) { client in
                try await withClients(count - 1, configuration) { try await body([client] + $0) }
            }
        }
    }
}
