import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Tests which items a claim requests, and how many at a time.
@Suite struct ClaimRoundTests {
    /// Responds to a round's steps in order, like a server.
    private struct Server {
        var isHeld: (_ index: Int, _ requestCount: Int) -> Bool
        var listsClaims = true
        var room = Int.max
        private(set) var transactions = 0
        private(set) var listings = 0
        private(set) var peakInFlight = 0

        mutating func claim(_ names: [String], upTo wanted: Int, groupSize: Int = 64) -> [Int] {
            var round = ClaimRound(names, wanted: wanted, maximumGroupSize: groupSize)
            var steps: ArraySlice<ClaimRound.Step> = []
            while true {
                while let step = round.next() { steps.append(step) }
                peakInFlight = max(peakInFlight, round.inFlight.count)
                #expect(round.inFlight.count + round.obtained.count <= wanted)
                switch steps.popFirst() {
                case .claim(let group): respond(to: group, &round)
                case .list:
                    listings += 1
                    round.recordListing(listsClaims ? names.indices.filter { isHeld($0, 0) }.map { names[$0] } : nil)
                case nil:
                    #expect(round.isFinished)
                    return round.obtained.sorted()
                }
            }
        }

        private mutating func respond(to group: ClaimRound.Group, _ round: inout ClaimRound) {
            transactions += 1
            let isSingle = group.indices.count == 1
            if round.obtained.count + group.indices.count > room {
                return isSingle ? round.recordLackOfRoom(for: group.indices[0]) : round.recordFailure(of: group)
            }
            guard let held = group.indices.first(where: { isHeld($0, transactions) }) else {
                for index in group.indices { round.recordObtained(index) }
                return
            }
            if !isSingle { round.recordFailure(of: group, because: .held(held)) }
            round.recordTaken(held)
        }
    }

    private func names(_ count: Int) -> [String] { (0..<count).map { "row-\($0)" } }

    @Test(arguments: [(100, 7), (7, 100), (10_000, 5000), (0, 3), (3, 0)])
    func freeItemsAreClaimedInFullGroups(_ count: Int, _ wanted: Int) {
        var server = Server { _, _ in false }
        let expected = min(count, wanted)
        #expect(server.claim(names(count), upTo: wanted) == Array(0..<expected))
        #expect(server.peakInFlight == min(expected, ClaimRound.maximumInFlight))
        #expect(server.transactions == (expected + 63) / 64)
    }

    @Test func singleListingAvoidsRequestsForTakenItems() {
        var server = Server { index, _ in index < 1500 }
        #expect(server.claim(names(2000), upTo: 50) == Array(1500..<1550))
        #expect(server.listings == 1 && server.transactions <= 8)
    }

    @Test func singleHeldItemCausesNoListing() {
        var server = Server { index, _ in index == 7 }
        #expect(server.claim(names(100), upTo: 50).count == 50)
        #expect(server.listings == 0 && server.transactions == 2)
    }

    @Test func secondUnfinishedItemEndsTheGroups() {
        var round = ClaimRound(names(50), wanted: 50, maximumGroupSize: 64)
        var sizes: [Int] = []
        while case .claim(let group)? = round.next() {
            sizes.append(group.indices.count)
            if group.indices.count > 1 { round.recordFailure(of: group, because: .unfinished(group.indices[0])) }
        }
        #expect(sizes == [50, 49] + repeatElement(1, count: 48))
    }

    /// Every group has an item that another worker has taken since the latest listing.
    @Test func distantWorkerGetsItemsAlthoughEveryGroupFails() {
        var server = Server { index, requestCount in requestCount > 0 && index % 2 == 0 }
        #expect(server.claim(names(200), upTo: 50) == Array(stride(from: 1, to: 100, by: 2)))
        #expect(server.transactions < 150)
    }

    @Test(arguments: 0..<UInt64(200)) func claimGetsTheFirstFreeItemsThatFit(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let share = Double.random(in: 0...1, using: &random)
        let held = (0..<Int.random(in: 0...600, using: &random)).map { _ in
            Double.random(in: 0...1, using: &random) < share * share
        }
        let wanted = Int.random(in: 0...400, using: &random)
        let room = Int.random(in: 0...600, using: &random)
        var server = Server(isHeld: { index, _ in held[index] }, listsClaims: seed % 2 == 0, room: room)
        let obtained = server.claim(names(held.count), upTo: wanted, groupSize: .random(in: 1...100, using: &random))
        let free = Array(held.indices.filter { !held[$0] }.prefix(wanted))
        if free.count <= room {
            #expect(obtained == free)
        } else {
            #expect(obtained.count == room && Set(obtained).isSubset(of: free))
        }
    }

    /// The composed and decomposed Unicode forms of a name are different items.
    @Test func listingDoesNotSkipCanonicallyEquivalentName() {
        var server = Server { index, _ in index <= 20 }
        let names = names(20) + ["\u{E9}", "e\u{301}"] + names(20).map { "x" + $0 }
        #expect(server.claim(names, upTo: 20) == Array(21..<41))
        #expect(server.listings == 1)
    }
}
