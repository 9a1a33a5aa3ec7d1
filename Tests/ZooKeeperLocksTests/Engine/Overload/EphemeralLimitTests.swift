import Logging
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Tests the limit on the total length of a session's ephemeral paths through the public API.
@Suite(.lightweight) struct EphemeralLimitTests {
    private static let limit = 32_000

    private var configuration: ZooKeeperClient.Configuration {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.logger.logLevel = .critical
        configuration.requestTimeout = .seconds(600)
        configuration.maximumEphemeralBytes = Self.limit
        return configuration
    }

    private let ensemble = MemoryEnsemble()

    /// Returns a name with which a znode takes about 1/80 of the limit.
    private func name(_ number: Int) -> String { "\(number)-" + String(repeating: "x", count: 330) }

    /// Returns the size of the client's ephemeral paths as the servers count it.
    private func ephemeralBytes(_ client: ZooKeeperClient, under path: NodePath = .root) async throws -> Int {
        guard let (names, stat) = try? await client.childrenAndStat(path) else { return 0 }
        var total = stat.ephemeralOwner == client.sessionID ? 4 + path.string.utf8.count : 0
        for name in names where name != "zookeeper" {
            total += try await ephemeralBytes(client, under: path.appending(name))
        }
        return total
    }

    /// Acquires keys until there is no room for another one.
    private func fill(_ client: ZooKeeperClient) async throws -> [Lease] {
        var leases: [Lease] = []
        for number in 0..<200 {
            do {
                leases.append(try #require(await client.keyedLock("/full").tryAcquire(name(number))))
            } catch let error as LockError {
                #expect(error.session?.code == .tooManyEphemeralNodes)
                #expect("\(error)".contains("\(Self.limit)") && "\(error)".contains("maximumEphemeralBytes"))
                return leases
            }
        }
        Issue.record("the limit was not enforced")
        return leases
    }

    /// Creates ephemeral znodes until a create fails, and returns their paths.
    private func fillDirectly(_ client: ZooKeeperClient, mode: CreateMode = .ephemeral) async throws -> [NodePath] {
        var paths: [NodePath] = []
        await expect(.tooManyEphemeralNodes) {
            for number in 0..<200 {
                paths.append(try await client.create(NodePath("/" + name(number)), mode: mode).path)
            }
        }
        return paths
    }

    private func waitForQueuedCalls(_ count: Int, _ lease: Lease) async throws {
        let session = try #require(lease.contender.session)
        try await waitUntil { session.services.queuedCallCount == count }
    }

    // MARK: Direct requests

    @Test(arguments: [CreateMode.ephemeral, .ephemeralSequential])
    func directCreateFailsAtTheLimitAndSucceedsAfterADelete(mode: CreateMode) async throws {
        try await ensemble.with(configuration) { client in
            let paths = try await fillDirectly(client, mode: mode)
            let bytes = try await ephemeralBytes(client)
            #expect(bytes <= Self.limit && bytes > Self.limit - 400)
            var transaction = Transaction()
            transaction.create(try NodePath("/t" + name(0)), mode: mode)
            await expect(.tooManyEphemeralNodes) { try await client.commit(transaction) }
            try await client.create(NodePath("/p" + name(0)))
            // A transaction that replaces a znode needs no more room.
            transaction.delete(paths[10])
            try await client.commit(transaction)
            try await client.delete(paths[11])
            try await client.create(NodePath("/u" + name(0)), mode: mode)
        }
    }

    @Test func chrootCountsTowardsTheLimit() async throws {
        let configuration = configuration.with(servers: "memory:2181/" + String(repeating: "r", count: 1_000))
        try await ensemble.createRoot(configuration)
        try await ensemble.with(configuration) { client in
            let leases = try await fill(client)
            // Each lease also has a witness.
            #expect((9...11).contains(leases.count))
            #expect(try await fillDirectly(client).count + 2 * leases.count <= 23)
        }
    }

    @Test func znodesThatAnotherClientDeletesStopCounting() async throws {
        try await ensemble.with(configuration) { client in
            try await ensemble.with { consumer in
                for number in 0..<100 {
                    let (path, _) = try await client.create(NodePath("/" + name(number)), mode: .ephemeralSequential)
                    try await consumer.delete(path)
                }
            }
        }
    }

    @Test(arguments: [CreateMode.ephemeral, .ephemeralSequential])
    func createWithALostResponseCounts(mode: CreateMode) async throws {
        try await ensemble.with(configuration) { client in
            for number in 0..<10 {
                try await ensemble.dropNextReply(of: client)
                await expect(.connectionLost) { try await client.create(NodePath("/lost" + name(number)), mode: mode) }
            }
            _ = try await fillDirectly(client)
            // The first failure has made the client check its count, which must not have freed anything.
            await expect(.tooManyEphemeralNodes) { try await client.create(NodePath("/a" + name(0)), mode: .ephemeral) }
            let bytes = try await ephemeralBytes(client)
            #expect(bytes <= Self.limit && bytes > Self.limit - 400)
        }
    }

    // MARK: Locks

    @Test func callsWithoutRoomWaitAndEnterInOrder() async throws {
        try await ensemble.with(configuration) { client in
            let leases = try await fill(client)
            #expect(try await ephemeralBytes(client) <= Self.limit)
            let order = Recorder<Int>()
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<5 {
                    group.addTask {
                        try await client.keyedLock("/full").withLock(name(number + 10) + "!") { _ in
                            _ = order.append(number)
                        }
                    }
                    try await waitForQueuedCalls(number + 1, leases[0])
                }
                #expect(order.all.isEmpty)
                await leases.last?.release()
            }
            #expect(order.all == [0, 1, 2, 3, 4])
        }
    }

    @Test func waitForRoomEndsWithATimeoutACancellationOrAShutdown() async throws {
        let lines = Recorder<String>()
        try await ensemble.with(configuration.logging(to: lines)) { client in
            let leases = try await fill(client)
            let lock = try client.lock("/waiting/" + name(0) + name(1))
            let error = await #expect(throws: LockError.self) { try await lock.acquire(timeout: .milliseconds(50)) }
            #expect(error?.session?.code == .tooManyEphemeralNodes && "\(error as Any)".contains("timeout"))
            let tryError = await #expect(throws: LockError.self) {
                try await lock.tryAcquire(timeout: .milliseconds(50))
            }
            #expect(tryError?.session?.code == .tooManyEphemeralNodes)

            let cancelled = Task { try await lock.acquire() }
            try await waitForQueuedCalls(1, leases[0])
            try await lines.line(containing: "waiting for room", within: .seconds(120))
            cancelled.cancel()
            await #expect(throws: LockError.cancelled(lock.path)) { try await cancelled.value }
            try await waitForQueuedCalls(0, leases[0])

            let interrupted = Task { try await lock.acquire() }
            try await waitForQueuedCalls(1, leases[0])
            async let shutdown: Void = client.shutDown()
            #expect(await #expect(throws: LockError.self) { try await interrupted.value }?.session?.code == .closed)
            for lease in leases { await lease.release() }
            await shutdown
        }
    }

    @Test func callThatWaitsForRoomEntersTheNextSession() async throws {
        try await ensemble.with(configuration) { client in
            let leases = try await fill(client)
            async let result = client.lock("/waiting/" + name(0) + name(1)).withLock { _ in true }
            try await waitForQueuedCalls(1, leases[0])
            try await ensemble.expireSession(of: client)
            #expect(try await result)
            withExtendedLifetime(leases) {}
        }
    }

    @Test func callThatCanNeverFitFailsImmediately() async throws {
        try await ensemble.with(configuration) { client in
            let orders = try client.keyedLock("/orders")
            let error = await #expect(throws: LockError.self) { try await orders.acquire((0..<100).map(name)) }
            #expect(error?.session?.code == .tooManyEphemeralNodes)
            // The locks that the caller holds are not released while it waits.
            let nested = await #expect(throws: LockError.self) {
                try await orders.withLocks((0..<50).map(name)) { _ in
                    try await orders.withLocks((50..<100).map(name)) { _ in }
                }
            }
            #expect(nested?.session?.code == .tooManyEphemeralNodes)
        }
    }

    @Test func nestedCallsFinishWhenOuterCallsHaveFilledTheSession() async throws {
        try await ensemble.with(configuration) { client in
            let (orders, isFull, finished) = (try client.keyedLock("/orders"), Promise<Void>(), Counter())
            let probe = try await client.lock("/probe").acquire()
            let holders = Counter()
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<150 {
                    group.addTask {
                        try await orders.withLock(name(number)) { _ in
                            holders.add()
                            _ = await isFull.valueUnlessCancelled()
                            try await orders.withLock(name(number) + "b") { _ in
                                try await orders.withLock(name(number) + "c") { _ in _ = finished.add() }
                            }
                        }
                    }
                }
                let session = try #require(probe.contender.session)
                try await waitUntil { holders.value + session.services.queuedCallCount == 150 }
                #expect(try await ephemeralBytes(client) <= Self.limit)
                isFull.resolve(())
            }
            #expect(finished.value == 150)
            await probe.release()
        }
    }

    @Test func waitersForOneLockLeaveRoomForOtherLocksAndKeepTheirOrder() async throws {
        var configuration = configuration
        configuration.maximumEphemeralBytes *= 2
        try await ensemble.with(configuration) { client in
            let lock = try client.lock("/" + name(0))
            let holder = try await lock.acquire()
            let session = try #require(holder.contender.session)
            let (order, entered) = (Recorder<Int>(), Recorder<Int>())
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<120 {
                    group.addTask {
                        let lease = try await lock.acquire { _ in entered.append(number) }
                        order.append(number)
                        await lease.release()
                    }
                    try await waitUntil { Set(entered.all).count + session.services.queuedCallCount == number + 1 }
                }
                // The holder is not in a body, so the client cannot know that the waiters depend on this call.
                try await client.keyedLock("/other").withLocks((0..<20).map(name)) { _ in }
                let error = await #expect(throws: LockError.self) { try await lock.acquire(timeout: .milliseconds(50)) }
                guard case .timedOut(_, let ahead?, _)? = error else { return _ = Issue.record("\(error as Any)") }
                #expect(ahead >= 30)
                await holder.release()
            }
            #expect(order.all == Array(0..<120))
        }
    }

    // MARK: Batch claims

    @Test(.costly) func largeClaimTakesWhatFitsAndLeavesRoomForLocks() async throws {
        var configuration = configuration
        configuration.maximumEphemeralBytes = 56_000
        try await ensemble.with(configuration) { client in
            let (jobs, items) = (try client.batchClaim("/jobs"), (0..<800).map { "\($0)" })
            let first = try await jobs.claim(Array(items[..<400]), upTo: 400)
            #expect(first.count == 400)
            #expect(try await jobs.claim(Array(items[..<400]), upTo: 400).isEmpty)
            let second = try await jobs.claim(items, upTo: 800)
            #expect(second.items.allSatisfy { $0.attempt == 1 })
            #expect((41_000...42_000).contains(try await ephemeralBytes(client)))
            try await client.keyedLock("/other").withLocks((0..<10).map(name)) { _ in }
            await first.release()
            await second.release()
            #expect(try await jobs.entries() == [])
        }
    }

    @Test func claimWhoseReservationALostResponseUsedUpWaitsAgain() async throws {
        try await ensemble.with(configuration) { client in
            try await ensemble.with { other in
                let taken = try await other.batchClaim("/jobs").claim([name(0)], upTo: 1)
                let leases = try await fill(client)
                for lease in leases.suffix(2) { await lease.release() }
                // The first item may have been claimed, so it keeps its room although the claim moves on.
                try await waitForChildren(of: NodePath("/full"), client, count: leases.count - 2)
                try await ensemble.dropNextReply(of: client)
                let batch = try await client.batchClaim("/jobs").claim([name(0), name(1)], upTo: 1)
                #expect(batch.items.map(\.id) == [name(1)])
                await batch.release()
                await taken.release()
                withExtendedLifetime(leases) {}
            }
        }
    }

    @Test func heldBatchesLeaveRoomForNestedCalls() async throws {
        try await ensemble.with(configuration) { client in
            let (jobs, holders, isFull) = (try client.batchClaim("/jobs"), Recorder<Session>(), Promise<Void>())
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<60 {
                    group.addTask {
                        try await jobs.withBatch(of: [name(number)], upTo: 1) { batch in
                            holders.append(batch.session)
                            _ = await isFull.valueUnlessCancelled()
                            try await client.lock("/" + name(number) + name(0) + name(0)).withLock { _ in }
                        }
                    }
                }
                try await waitUntil { holders.all.count + (holders.all.first?.services.queuedCallCount ?? 0) == 60 }
                #expect(try await ephemeralBytes(client) <= Self.limit / 16 * 15)
                isFull.resolve(())
            }
        }
    }

    @Test func smallClaimWaitsForRoomForTheItemsThatCanFit() async throws {
        try await ensemble.with(configuration) { client in
            let jobs = try client.batchClaim("/jobs")
            #expect(try await jobs.withBatch(of: (0..<60).map(name), upTo: 60) { $0.count } == 32)
            try await expectNoChildren(at: NodePath("/jobs/claims"), client, within: .seconds(60))

            let first = try await jobs.claim((0..<30).map(name), upTo: 30)
            async let second = jobs.claim((30..<60).map(name), upTo: 30)
            try await waitUntil { first.session.services.queuedCallCount == 1 }
            #expect(try await ephemeralBytes(client) <= Self.limit)
            await first.release()
            let batch = try await second
            #expect(batch.count == 30)
            await batch.release()
        }
    }
}
