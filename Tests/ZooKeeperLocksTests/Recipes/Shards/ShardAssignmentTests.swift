import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Lets members update one assignment in seeded orders.
@Suite struct ShardAssignmentTests {
    private struct Fleet {
        var random: SeededGenerator
        var assignment: ShardAssignment
        var acting: [String] = []
        /// Members whose sessions have not expired yet.
        var dead: [String] = []
        var overdue: Set<Int> = []
        private var lastNumber = 0

        init(seed: UInt64) {
            random = SeededGenerator(seed: seed)
            assignment = ShardAssignment(count: .random(in: 1...(seed % 2 == 0 ? 12 : 200), using: &random))
        }

        var owners: [Int: String] {
            Dictionary(
                uniqueKeysWithValues: (acting + dead).flatMap { name in assignment.shards(of: name).map { ($0, name) } }
            )
        }

        @discardableResult mutating func join() -> String {
            lastNumber += 1
            acting.append("m\(lastNumber)")
            return "m\(lastNumber)"
        }

        mutating func removeAny() -> String { acting.remove(at: .random(in: acting.indices, using: &random)) }

        mutating func update(_ name: String, unwanted: Set<Int> = [], isStalled: Bool = false) {
            assignment.update(
                in: .init(
                    name: name, liveNames: Set(acting + dead), overdue: overdue, unwanted: unwanted,
                    isStalled: isStalled))
            #expect(assignment.isValid)
        }

        /// Updates until nothing changes and every shard is assigned. Returns the number of stalls.
        @discardableResult mutating func settle() -> Int {
            var stalls = 0
            for _ in 0..<50 {
                let before = assignment
                for name in acting.shuffled(using: &random) { update(name) }
                guard assignment == before else { continue }
                guard !assignment.unassignedShards.isEmpty else { return stalls }
                stalls += 1
                update(acting[.random(in: acting.indices, using: &random)], isStalled: true)
            }
            Issue.record("the members never settle")
            return stalls
        }

        func expectEvenShares(_ location: SourceLocation = #_sourceLocation) {
            let shares = acting.map { assignment.shards(of: $0).subtracting(overdue).count }
            #expect((shares.max() ?? 0) - (shares.min() ?? 0) <= 1, "\(shares)", sourceLocation: location)
            #expect(owners.count == assignment.count, sourceLocation: location)
        }

        static func settled(seed: UInt64) -> Fleet {
            var fleet = Fleet(seed: seed)
            for _ in 0..<Int.random(in: 3...8, using: &fleet.random) { fleet.join() }
            fleet.settle()
            return fleet
        }
    }

    private static let seeds = 0..<UInt64(TestSelection.size(60, quick: 10))

    @Test(arguments: seeds) func eachChangeMovesOnlyOneShare(seed: UInt64) {
        var fleet = Fleet.settled(seed: seed)
        for _ in 0..<20 {
            let before = fleet.owners
            let joins = fleet.acting.count == 1 || Bool.random(using: &fleet.random)
            let name = joins ? fleet.join() : fleet.removeAny()
            if !joins, Bool.random(using: &fleet.random) {
                fleet.dead = [name]
                fleet.assignment.leave(name)
            }
            #expect(fleet.settle() == 0)
            fleet.dead = []
            fleet.expectEvenShares()
            let moved = fleet.owners.filter { before[$0.key] != $0.value }
            #expect(moved.allSatisfy { (joins ? $0.value : before[$0.key]) == name })
        }
    }

    @Test(arguments: seeds) func deadMemberReceivesNothingAndDelaysOthersByOneStall(seed: UInt64) {
        var fleet = Fleet.settled(seed: seed)
        let dead = fleet.removeAny()
        fleet.dead = [dead]
        let before = fleet.assignment.shards(of: dead)
        _ = fleet.removeAny()
        #expect(fleet.settle() <= 1)
        #expect(fleet.assignment.shards(of: dead) == before)
        fleet.expectEvenShares()
        fleet.acting += fleet.dead
        fleet.dead = []
        fleet.settle()
        fleet.expectEvenShares()
    }

    @Test(arguments: seeds) func blockedShardsCountForNoShare(seed: UInt64) {
        var fleet = Fleet.settled(seed: seed)
        let receiver = fleet.join()
        fleet.settle()
        fleet.overdue = fleet.assignment.shards(of: receiver)
        fleet.settle()
        fleet.expectEvenShares()
        #expect(fleet.assignment.shards(of: receiver).isSuperset(of: fleet.overdue))
        fleet.overdue = []
        fleet.settle()
        fleet.expectEvenShares()
    }

    @Test(arguments: seeds) func unwantedShardMovesInExchangeForAtMostTwoOthers(seed: UInt64) throws {
        var fleet = Fleet.settled(seed: seed)
        let before = fleet.owners
        let shard = Int.random(in: 0..<fleet.assignment.count, using: &fleet.random)
        fleet.update(try #require(before[shard]), unwanted: [shard])
        #expect(fleet.settle() == 0)
        fleet.expectEvenShares()
        #expect(fleet.owners[shard] != before[shard])
        #expect(fleet.owners.count { before[$0.key] != $0.value } <= 3)
    }

    @Test(arguments: seeds) func shardThatNoMemberWantsIsNotPassedAround(seed: UInt64) {
        var fleet = Fleet.settled(seed: seed)
        for _ in 0..<5 { for name in fleet.acting { fleet.update(name, unwanted: [0]) } }
        let settled = fleet.assignment
        for name in fleet.acting {
            fleet.update(name, unwanted: [0])
            #expect(fleet.assignment == settled)
        }
        #expect(settled.unassignedShards == [0])
    }

    @Test(arguments: seeds) func overlappingChangesEndWithEvenShares(seed: UInt64) {
        var fleet = Fleet.settled(seed: seed)
        for _ in 0..<100 {
            let shards = Set((0..<fleet.assignment.count).shuffled(using: &fleet.random).prefix(2))
            let name = fleet.acting[.random(in: fleet.acting.indices, using: &fleet.random)]
            switch Int.random(in: 0..<8, using: &fleet.random) {
            case 0: fleet.join()
            case 1 where fleet.acting.count > 1: fleet.dead.append(fleet.removeAny())
            case 2: _ = fleet.dead.popLast()
            case 3: fleet.overdue = shards
            case 4: fleet.update(name, unwanted: shards)
            case 5: fleet.update(name, isStalled: true)
            default: fleet.update(name)
            }
        }
        fleet.dead = []
        fleet.overdue = []
        fleet.settle()
        fleet.expectEvenShares()
    }
}
