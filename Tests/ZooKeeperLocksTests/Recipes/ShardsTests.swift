import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import Everyday

/// Tests `examples/Everyday/Shards.swift`, which the manual shows too.
@Suite(.lightweight) struct ShardsTests {
    private final class Fleet: Sendable {
        private struct Run {
            var instance: String
            var shard: Int
            var lease: Lease
        }

        let ensemble = MemoryEnsemble()
        private let shardCount: Int
        private let runs = Locked<[Run]>([])

        init(shards: Int) { shardCount = shards }

        func start(_ name: String) async throws -> (client: ZooKeeperClient, task: Task<Void, any Error>) {
            let client = try await ensemble.connect(MemoryEnsemble.testConfiguration)
            let task = Task {
                try await runShards(shardCount, client) { shard, lease in
                    self.runs.withLock { runs in
                        let earlier = runs.filter { $0.shard == shard }
                        #expect(earlier.allSatisfy { $0.lease.fencingToken < lease.fencingToken })
                        runs.append(Run(instance: name, shard: shard, lease: lease))
                    }
                    try await Task.sleep(for: .seconds(3600))
                }
            }
            return (client, task)
        }

        /// Waits until exactly these instances run each shard once, with the given shares.
        func waitForShares(_ shares: [String: Int]) async throws {
            try await waitUntil {
                let held = self.runs.withLock { $0 }.filter { $0.lease.isHeld && shares[$0.instance] != nil }
                let counts = Dictionary(grouping: held, by: \.instance).mapValues(\.count)
                return counts == shares && held.map(\.shard).sorted() == Array(0..<self.shardCount)
            }
        }

        var runningCount: Int { runs.withLock { $0 }.count { $0.lease.isHeld } }
    }

    @Test func shardsAreRebalancedWhenAnInstanceJoinsLeavesOrIsKilled() async throws {
        let fleet = Fleet(shards: 10)
        let first = try await fleet.start("a")
        try await fleet.waitForShares(["a": 10])
        let second = try await fleet.start("b")
        try await fleet.waitForShares(["a": 5, "b": 5])
        let third = try await fleet.start("c")
        try await fleet.waitForShares(["a": 4, "b": 3, "c": 3])

        try await fleet.ensemble.disconnect(first.client)
        try await fleet.ensemble.expireSession(of: first.client)
        try await fleet.waitForShares(["b": 5, "c": 5])
        try await fleet.ensemble.reconnect(first.client)
        try await fleet.waitForShares(["b": 4, "c": 3, "a": 3])

        await second.client.shutDown()
        try await second.task.value
        try await fleet.waitForShares(["c": 5, "a": 5])
        third.task.cancel()
        try await third.task.value
        try await fleet.waitForShares(["a": 10])

        await first.client.shutDown()
        try await first.task.value
        #expect(fleet.runningCount == 0)
        await third.client.close()
    }

    @Test func standbyWithoutAShardTakesOver() async throws {
        let fleet = Fleet(shards: 1)
        let first = try await fleet.start("a")
        try await fleet.waitForShares(["a": 1])
        let standby = try await fleet.start("b")
        try await waitUntil { try await first.client.queue(of: NodePath("/shards/members")).entries.count == 2 }
        #expect(fleet.runningCount == 1)

        await first.client.shutDown()
        try await fleet.waitForShares(["b": 1])
        await standby.client.shutDown()
        try await standby.task.value
    }
}
