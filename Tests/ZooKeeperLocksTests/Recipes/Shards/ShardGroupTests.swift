import Logging
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

#if ServiceLifecycleSupport
import ServiceLifecycle
#endif
#if MetricsSupport
import CoreMetrics
import MetricsTestKit
#endif

@Suite(.lightweight) struct ShardGroupTests {
    private struct Failure: Error {}

    /// Returns the error that ends an instance.
    private func error(of instance: ShardFleet.Instance) async -> ZooKeeperError? {
        await #expect(throws: LockError.self) { try await instance.task.value }?.session
    }

    @Test func joinsAndDeparturesMoveOnlyOneShareAndLeaveNothing() async throws {
        try await ShardFleet.with(shards: 24) { fleet in
            let first = try await fleet.start("a") { $0.cleanupLimit = .seconds(600) }
            try await fleet.waitForEvenShares(of: "a")
            let second = try await fleet.start("b")
            try await fleet.waitForEvenShares(of: "a", "b")
            let third = try await fleet.start("c")
            try await fleet.waitForEvenShares(of: "a", "b", "c")
            #expect(fleet.starts.value == 24 + 12 + 8)

            await second.client.shutDown()
            try await second.task.value
            try await fleet.waitForEvenShares(of: "a", "c")
            third.task.cancel()
            try await third.task.value
            try await fleet.waitForEvenShares(of: "a")
            #expect(fleet.starts.value == 44 + 8 + 12)

            await first.client.shutDown()
            try await first.task.value
            #expect(fleet.owners.isEmpty)
            #expect(try await third.client.exists("/shards/%assignment") == nil)
            await flushLog()
            #expect(fleet.log.all.filter { !$0.hasPrefix("info") && !$0.hasPrefix("debug") } == [])
        }
    }

    @Test func killedInstanceDelaysOnlyItsOwnShards() async throws {
        try await ShardFleet.with(shards: 12) { fleet in
            try await fleet.start("a") { $0.patience = .milliseconds(100) }
            let leaving = try await fleet.start("b")
            let killed = try await fleet.start("killed")
            try await fleet.waitForEvenShares(of: "a", "b", "killed")
            try await fleet.ensemble.disconnect(killed.client)
            await leaving.client.shutDown()
            try await fleet.waitForEvenShares(of: "a", shards: 8)

            try await fleet.start("new")
            try await fleet.waitForEvenShares(of: "a", "new", shards: 8)
            try await fleet.ensemble.expireSession(of: killed.client)
            try await fleet.waitForEvenShares(of: "a", "new")
            try await fleet.ensemble.reconnect(killed.client)
            try await fleet.waitForEvenShares(of: "a", "new", "killed")
        }
    }

    @Test func hungInstanceDoesNotKeepTheOthersFromBalancing() async throws {
        try await ShardFleet.with(shards: 12) { fleet in
            let recovery = Promise<Void>()
            defer { recovery.resolve(()) }
            try await fleet.start(
                "hung",
                work: { shard, lease in
                    await recovery.value()
                    try await ShardFleet.idle(shard, lease)
                })
            try await fleet.waitForEvenShares(of: "hung")
            // The receiver keeps waiting, and gets its share once the work has stopped.
            try await fleet.start("a") { $0.overdueTime = .milliseconds(100) }
            try await waitUntil { try await fleet.ensemble.with { try await isBlocked($0) } }
            #expect(fleet.owners.values.allSatisfy { $0 == "hung" })
            recovery.resolve(())
            try await fleet.waitForEvenShares(of: "hung", "a")
        }
        try await ShardFleet.with(shards: 12) { fleet in
            let hangs = Promise<Void>()
            let recovery = Promise<Void>()
            defer { recovery.resolve(()) }
            try await fleet.start("a")
            try await fleet.start(
                "hung",
                work: { shard, lease in
                    try await ShardFleet.idle(shard, lease)
                    if hangs.current != nil { await recovery.value() }
                })
            try await fleet.waitForEvenShares(of: "a", "hung")
            hangs.resolve(())
            try await fleet.start("b") { $0.overdueTime = .milliseconds(100) }
            // Each usually ends with 3. If `a` is slow enough to count as blocked, `hung` can get one of their shards.
            try await waitUntil {
                let owners = fleet.owners.values
                let shares = ["a", "b"].map { name in owners.count { $0 == name } }
                return shares.allSatisfy { (2...3).contains($0) }
            }
        }
    }

    private func isBlocked(_ client: ZooKeeperClient) async throws -> Bool {
        let snapshot = try await AssignmentStore(group: client.shards("/shards", count: 12)).read()
        return snapshot.assignment.members.contains { !$0.blocked.isEmpty }
    }

    @Test func instanceWithoutRoomLeavesItsShardsToTheOthersUntilItHasRoom() async throws {
        try await ShardFleet.with(shards: 8) { fleet in
            let leaving = try await fleet.start("leaving")
            try await fleet.start("a")
            let full = try await fleet.start("full", ephemeralBytes: 16_384) { $0.overdueTime = .milliseconds(200) }
            try await fleet.waitForEvenShares(of: "leaving", "a", "full")
            var nodes: [NodePath] = []
            while let node = try? await full.client.create(
                "/" + String(repeating: "x", count: 60), mode: .ephemeralSequential)
            { nodes.append(node.path) }
            await leaving.client.shutDown()
            try await waitUntil { fleet.owners.count == 8 && !fleet.owners.values.contains("leaving") }
            for node in nodes { try await full.client.delete(node) }
            try await fleet.waitForEvenShares(of: "a", "full")
        }
    }

    @Test func stoppedShardsMoveAlthoughTheirInstanceStopsInAnOutageAndOneHangs() async throws {
        try await ShardFleet.with(shards: 4) { fleet in
            let recovery = Promise<Void>()
            defer { recovery.resolve(()) }
            let leaving = try await fleet.start(
                "leaving",
                work: { shard, lease in
                    if shard == 0 { await recovery.value() } else { try await ShardFleet.idle(shard, lease) }
                })
            try await fleet.waitForEvenShares(of: "leaving")
            try await fleet.start("a")
            try await fleet.waitForEvenShares(of: "leaving", "a")
            try await fleet.ensemble.disconnect(leaving.client)
            try await waitUntil { leaving.client.state != .connected }
            leaving.task.cancel()
            try await waitUntil { fleet.owners[1] == nil }
            try await fleet.ensemble.reconnect(leaving.client)
            try await fleet.waitForEvenShares(of: "a", shards: 3)
        }
    }

    @Test func revokedShardMovesToAnotherInstance() async throws {
        try await ShardFleet.with(shards: 6) { fleet in
            let client = try await fleet.start("a").client
            try await fleet.waitForEvenShares(of: "a")
            // A sole instance starts it again.
            try await client.lock("/shards/2").revoke()
            try await waitUntil { fleet.starts.value == 7 }
            try await fleet.start("b")
            try await fleet.waitForEvenShares(of: "a", "b")
            let owner = fleet.owners[2]
            try await client.lock("/shards/2").revoke(reason: "maintenance")
            try await waitUntil { fleet.owners[2] == (owner == "a" ? "b" : "a") }
            try await fleet.waitForEvenShares(of: "a", "b")
            #expect(fleet.owners[2] != owner)
        }
    }

    @Test func workThatThrowsIsLoggedAndStartsAgain() async throws {
        try await ShardFleet.with(shards: 1) { fleet in
            try await fleet.start(
                "a",
                work: { shard, lease in
                    if fleet.starts.value < 3 { throw Failure() }
                    try await ShardFleet.idle(shard, lease)
                })
            try await waitUntil { fleet.starts.value == 3 }
            try await fleet.log.line(containing: "the work of a shard failed")
        }
    }

    @Test func countChangesOnlyAfterAllWorkHasEnded() async throws {
        try await ShardFleet.with(shards: 4) { fleet in
            let mayEnd = Promise<Void>()
            defer { mayEnd.resolve(()) }
            let old = try await fleet.start("old", work: { _, _ in await mayEnd.value() })
            try await fleet.waitForEvenShares(of: "old")
            let rejection = await error(of: try await fleet.start("early", count: 6))
            #expect(rejection?.code == .invalidArgument && rejection?.detail.contains("use 4") == true)
            old.task.cancel()
            #expect(await error(of: try await fleet.start("early", count: 6))?.code == .invalidArgument)
            mayEnd.resolve(())
            try await old.task.value
            try await fleet.start("new", count: 6)
            try await fleet.waitForEvenShares(of: "new", shards: 6)
        }
    }

    @Test func invalidArgumentsAndForeignDataAreRejected() async throws {
        try await ShardFleet.with(shards: 4) { fleet in
            try await fleet.ensemble.with { client in
                for count in [-1, 0, 4097] {
                    await expect(.invalidArgument) { try client.shards("/shards", count: count) }
                }
                await expect(.invalidArgument) { try client.shards("/", count: 1) }
                await expect(.invalidArgument) {
                    try client.shards("/" + String(repeating: "x", count: 250), count: 4096)
                }
                try await client.create("/shards")
                try await client.create("/shards/%assignment", data: [1])
                #expect(await error(of: try await fleet.start("a"))?.code == .invalidArgument)
                #expect(try await client.get("/shards/%assignment").data == [1])
            }
        }
    }

    /// An instance of the example in the manual of 2.0.0 is a plain candidate, which ignores requests to resign.
    @Test func shardWaitsForTheLeaderOfItsElection() async throws {
        try await ShardFleet.with(shards: 3) { fleet in
            try await fleet.ensemble.with { client in
                let leader = try await client.election("/shards/1").campaign()
                try await fleet.start("a")
                try await waitUntil { leader.revocation != nil && fleet.owners == [0: "a", 2: "a"] }
                await leader.resign()
                try await fleet.waitForEvenShares(of: "a")
            }
        }
    }

    @Test(arguments: 0..<UInt64(TestSelection.size(8, quick: 2))) func sharesBecomeEvenAfterRandomFaults(seed: UInt64)
        async throws
    {
        var random = SeededGenerator(seed: seed)
        try await ShardFleet.with(shards: 10) { fleet in
            var instances: [ShardFleet.Instance] = []
            for name in ["a", "b", "c"] { instances.append(try await fleet.start(name)) }
            for _ in 0..<12 {
                let index = Int.random(in: 0..<3, using: &random)
                let client = instances[index].client
                switch Int.random(in: 0..<4, using: &random) {
                case 0: try await fleet.ensemble.dropNextReply(of: client)
                case 1: _ = try? await client.lock("/shards/\(Int.random(in: 0..<10, using: &random))").revoke()
                case 2: try await fleet.waitForEvenShares(of: "a", "b", "c")
                default:
                    instances[index].task.cancel()
                    instances[index] = try await fleet.start(["a", "b", "c"][index])
                }
            }
            try await fleet.waitForEvenShares(of: "a", "b", "c")
        }
    }

    #if ServiceLifecycleSupport
    private struct Consumer: Service {
        let stops: TestSupport.Recorder<Bool>

        func run() async throws {
            try? await gracefulShutdown()
            stops.append(Task.isShuttingDownGracefully && !Task.isCancelled)
        }
    }

    @Test func servicesShutDownGracefullyWhenTheyMoveAndWithTheirGroup() async throws {
        try await ShardFleet.with(shards: 4) { fleet in
            let client = try await fleet.ensemble.connect()
            let starts = TestSupport.Counter()
            let stops = TestSupport.Recorder<Bool>()
            let shards = try client.shards("/shards", count: 4, options: .init(revocationGracePeriod: .seconds(600)))
            let consumers = shards.service { _, _ in
                starts.add()
                return Consumer(stops: stops)
            }
            let group = ServiceGroup(services: [client, consumers], logger: Logger(label: "test"))
            async let run: Void = group.run()
            try await waitUntil { starts.value == 4 }
            try await fleet.start("b")
            try await fleet.waitForEvenShares(of: "b", shards: 2)
            #expect(stops.all == [true, true])
            await group.triggerGracefulShutdown()
            try await run
            #expect(stops.all == [true, true, true, true])
            try await fleet.waitForEvenShares(of: "b")
        }
    }

    @Test func gracePeriodDoesNotLimitTheShutdownOfAnInstance() async throws {
        struct Slow: Service {
            let lease: Lease
            let events: TestSupport.Recorder<String>

            func run() async throws {
                events.append("started")
                try await gracefulShutdown()
                try await waitUntil { lease.revocation != nil }
                await waitForTimers(dueWithin: .milliseconds(300))
                events.append(Task.isCancelled ? "cancelled" : "drained")
            }
        }
        try await ShardFleet.with(shards: 1) { fleet in
            let client = try await fleet.ensemble.connect()
            let events = TestSupport.Recorder<String>()
            let shards = try client.shards("/shards", count: 1, options: .init(revocationGracePeriod: .zero))
            let service = shards.service { _, lease in Slow(lease: lease, events: events) }
            let group = ServiceGroup(services: [client, service], logger: Logger(label: "test"))
            async let run: Void = group.run()
            try await waitUntil { !events.all.isEmpty }
            try await fleet.start("b")
            await group.triggerGracefulShutdown()
            try await run
            #expect(events.all == ["started", "drained"])
        }
    }
    #endif

    #if MetricsSupport
    @Test func shardsOfAGroupShareTheirMetrics() async throws {
        let metrics = TestMetrics()
        try await ShardFleet.with(shards: 5) { fleet in
            _ = try await withMetricsFactory(metrics) { try await fleet.start("a") }
            try await fleet.waitForEvenShares(of: "a")
            #expect(try metrics.expectMeter("zookeeper.shard.held", [("path", "/shards")]).lastValue == 5)
            #expect(try metrics.expectCounter("zookeeper.shard.terms", [("path", "/shards")]).totalValue == 5)
            let paths = metrics.meters.flatMap(\.dimensions).filter { $0.0 == "path" }.map(\.1)
            #expect(Set(paths) == ["/shards"])
        }
    }
    #endif
}
