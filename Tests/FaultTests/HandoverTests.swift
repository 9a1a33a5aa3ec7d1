import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Counts the round trips between a release and the next grant, over a connection so slow that all other costs are
    /// negligible.
    @Suite(.startsIdleServers, .serialized, .toleratesSchedulingDelay(upTo: .milliseconds(50))) struct Handovers {
        private static let roundTrip = Duration.milliseconds(500)
        private static let path = "/queue"

        /// The kind of lock that a contender requests.
        enum LockKind: Sendable {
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

        @Test(arguments: [LockKind.lock, .twoLocks]) func lockHandoverTakesOneRoundTrip(kind: LockKind) async throws {
            #expect(try await roundTrips(Array(repeating: kind, count: 5)) == [1, 1, 1, 1], .timing)
        }

        /// The first holder did not wait, so it does not record its name in the parent znode. The third contender
        /// therefore lists the queue, unless the second contender's record arrives first.
        @Test func withZeroHoldTimeOnlySecondHandoverMayTakeTwoRoundTrips() async throws {
            var counts = try await roundTrips(Array(repeating: .lock, count: 7), hold: .zero, pathExists: true)
            #expect(counts.remove(at: 1) <= 2, .timing)
            #expect(counts == [1, 1, 1, 1, 1], .timing)
        }

        /// The placeholder of a path's creator shifts the later numbers, so the third holder repeats its release, and the
        /// sixth contender may have to list the queue.
        @Test func withZeroHoldTimeOnlyTwoHandoversOfANewPathMayTakeTwoRoundTrips() async throws {
            var counts = try await roundTrips(Array(repeating: .lock, count: 9), hold: .zero)
            for index in [4, 2] { #expect(counts.remove(at: index) <= 2, .timing) }
            #expect(counts == [1, 1, 1, 1, 1, 1], .timing)
        }

        @Test func writerNeedsASecondRoundTripOnlyToRuleOutADowngrade() async throws {
            #expect(try await roundTrips([.write, .read, .write, .read, .write]) == [1, 1, 1, 1], .timing)
            #expect(try await roundTrips([.read, .write]) == [1], .timing)
            #expect(try await roundTrips([.write, .write, .write]) == [2, 2], .timing)
        }

        @Test func permitHandoverTakesTwoRoundTrips() async throws {
            #expect(try await roundTrips([.permit, .permit]) == [2], .timing)
        }

        @Test func afterLongWaitOnlyNextLockWaiterSkipsQuorumWrite() async throws {
            // With a hold of a whole round trip, the third contender's first heartbeat would race with the release.
            let counts = try await roundTrips([.lock, .lock, .lock], hold: Self.roundTrip / 2, outlastingLeases: true)
            #expect(counts == [1, 2], .timing)
            #expect(try await roundTrips([.write, .read], outlastingLeases: true) == [2], .timing)
        }

        /// Queues the contenders, each with its own client, and lets them hold the lock in turn.
        ///
        /// A stall of the server would count as a round trip, so a run during which one is measured is repeated.
        ///
        /// - Parameters:
        ///   - hold: How long each contender holds the lock.
        ///   - outlastingLeases: Whether the first contender holds the lock until the leases that the others obtained
        ///     by joining the queue have expired.
        /// - Returns: The number of round trips that each handover took.
        private func roundTrips(
            _ kinds: [LockKind], hold: Duration = roundTrip, outlastingLeases: Bool = false, pathExists: Bool = false
        ) async throws -> [Int] {
            var attempt = 1
            while true {
                let writes = Recorder<Duration>()
                let counts = try await run(kinds, hold, outlastingLeases, pathExists, timingWritesIn: writes)
                let stall = writes.all.max() ?? .zero
                guard stall > Self.roundTrip / 2, attempt < 4 else { return counts }
                print("attempt \(attempt) is inconclusive; a direct write to the server took \(stall)")
                attempt += 1
            }
        }

        /// Records the duration of writes that bypass the proxy, until the task is cancelled.
        private func timeWrites(_ configuration: ZooKeeperClient.Configuration, in writes: Recorder<Duration>)
            async throws
        {
            try await ZooKeeperClient.with(configuration) { client in
                while true {
                    writes.append(try await ContinuousClock().measure { try await client.set(.root, data: []) })
                    try await Task.sleep(for: .milliseconds(50))
                }
            }
        }

        private func run(
            _ kinds: [LockKind], _ hold: Duration, _ outlastingLeases: Bool, _ pathExists: Bool,
            timingWritesIn writes: Recorder<Duration>
        ) async throws -> [Int] {
            try await TestServer.withLongSessions { server, patient in
                try await FaultProxy.with(to: server) { proxy in
                    var configuration = patient.with(servers: proxy.connectString)
                    if outlastingLeases { configuration.sessionTimeout = .seconds(10) }
                    return try await withClients(kinds.count, configuration) { clients in
                        if pathExists { try await kinds[0].acquire(clients[0]).release() }
                        let first = try await kinds[0].acquire(clients[0])
                        var waiters: [Task<Lease, any Error>] = []
                        for (kind, client) in zip(kinds, clients).dropFirst() {
                            waiters.append(Task { try await kind.acquire(client) })
                            try await waitForChildren(of: NodePath(Self.path), clients[0], count: waiters.count + 1)
                        }
                        if outlastingLeases { try await Task.sleep(for: clients[0].sessionTimeout) }
                        let timing = Task { try await timeWrites(patient, in: writes) }
                        defer { timing.cancel() }
                        try await waitUntil { !writes.all.isEmpty }
                        await proxy.delay(Self.roundTrip / 2)
                        // Responses arrive in order, so after these two reads the last contender has listed the queue
                        // and set its watches.
                        for _ in 0..<2 { _ = try await clients.last?.exists(.root) }
                        let counts = try await handOver(first, to: waiters, hold: hold)
                        print("round trips per handover for \(kinds.map { "\($0)" }): \(counts)")
                        timing.cancel()
                        _ = await timing.result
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
                // Round up slightly, because a request that the grant depends on may have been sent just before the
                // release.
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
