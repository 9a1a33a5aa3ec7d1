import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite struct QueueFrontTests {
    private func contender(_ number: Int) throws -> ContenderName {
        let prefix = ContenderName.prefix(uuid: "11111111-0000-0000-0000-000000000000", claim: .permits(1))
        return try #require(ContenderName(prefix + String(1_000_000_000 + number)))
    }

    private func front(permits: Int, of queue: [ContenderName]) throws -> QueueFront {
        try #require(QueueFront(QueueListing(queue.map(\.string)), .init(Stat(), epoch: 1), permits: permits))
    }

    @Test func waiterIsNotReachedIfAListingIsCheaperOrItIsFarBackOrUnknown() throws {
        let queue = try (0..<10_000).map(contender)
        #expect(try !front(permits: 2, of: Array(queue.prefix(20))).reaches(queue[2]))
        let medium = try front(permits: 2, of: Array(queue.prefix(100)))
        #expect(medium.reaches(queue[2]))
        #expect(!medium.reaches(queue[2], watchedRecordSize: 200))
        var long = try front(permits: 2, of: queue)
        #expect(long.reaches(queue[2], watchedRecordSize: 200))
        #expect(!long.reaches(queue[30], watchedRecordSize: 65_536))
        #expect(!long.reaches(queue[QueueFront.maximumProbes]))
        long.remove([queue[2]])
        #expect(!long.reaches(queue[2]))
    }

    @Test func listingWithAnUnmatchedWitnessStartsNoFront() throws {
        let name = try contender(1).string
        #expect(QueueFront([Witness.name(for: name)], .init(Stat(), epoch: 1), permits: 1) == nil)
    }

    @Test func planProbesTheContendersAheadAndOnlyTheSessionsOwnFollowers() throws {
        let queue = try (0..<200).map(contender)
        let plan = try front(permits: 3, of: queue).plan(for: queue[2]) { [queue[4], queue[6]].contains($0) }
        #expect(plan.contenders == Array(queue[...5]))
        #expect(plan.probed == queue[...2] + [queue[4]])
    }

    @Test func lastContenderOfAFrontStillWakesItsSuccessor() throws {
        let own = try contender(1)
        #expect(QueueView(QueueListing(front: [own]), own: own, policy: .permits(1, of: 1))?.hasFollowers == true)
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func frontOfARandomHistoryIsTheStartOfTheQueue(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var queue = try (0..<900).map(contender)
        var front = try front(permits: Int.random(in: 1...6, using: &random), of: queue)
        var served = 0
        for step in 0..<600 {
            switch Int.random(in: 0..<20, using: &random) {
            case 0...3: queue.append(try contender(900 + step))
            case 4...12: queue.remove(at: Int.random(in: 0..<(step.isMultiple(of: 3) ? 40 : 4), using: &random))
            default:
                let position = Int.random(in: 0..<8, using: &random)
                guard front.reaches(queue[position]) else { continue }
                let plan = front.plan(for: queue[position]) { _ in false }
                let deleted = Set(plan.probed).subtracting(queue.prefix(50))
                front.remove(deleted)
                #expect(plan.contenders.filter { !deleted.contains($0) }.starts(with: queue[...position]))
                #expect(front.plan(for: queue[position]) { _ in false }.probed == Array(queue[...position]))
                served += 1
            }
        }
        #expect(served > 100)
    }
}
