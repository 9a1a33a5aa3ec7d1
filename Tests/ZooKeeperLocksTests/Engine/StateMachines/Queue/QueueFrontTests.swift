import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite struct QueueFrontTests {
    private func contender(_ number: Int) throws -> ContenderName {
        let prefix = ContenderName.prefix(uuid: "11111111-0000-0000-0000-000000000000", claim: .permits(1))
        return try #require(ContenderName(prefix + String(1_000_000_000 + number)))
    }

    private func front(permits: Int, of queue: [ContenderName]) -> QueueFront {
        var front = QueueFront(permits: permits)
        front.record(QueueListing(queue.map(\.string)))
        return front
    }

    @Test func frontIsNotExtendedIfAListingIsCheaperOrTheWaiterIsFarBack() throws {
        let queue = try (0..<10_000).map(contender)
        var short = front(permits: 2, of: Array(queue.prefix(20)))
        #expect(short.extend(past: queue[2]) == nil)
        var long = front(permits: 2, of: queue)
        #expect(long.extend(past: queue[QueueFront.maximumLength]) == nil)
        #expect(long.extend(past: try contender(10_000)) == nil)
        #expect(long.extend(past: queue[2]) == queue[..<5])
        #expect(long.extend(past: queue[3]) == queue[5..<6])
    }

    @Test func waiterIsListedOnlyOnceItsWatchAndAllAheadAreSet() throws {
        let queue = try (0..<200).map(contender)
        var front = front(permits: 1, of: queue)
        #expect(front.extend(past: queue[1])?.count == 3)
        front.confirmWatch(on: queue[1])
        #expect(front.listing(including: queue[1]) == nil)
        front.recordDeletion(of: queue[0])
        let listing = try #require(front.listing(including: queue[1]))
        #expect(listing.contenders == [queue[1]])
        #expect(QueueView(listing, own: queue[1], policy: .permits(1, of: 1))?.hasFollowers == true)
        front.recordDeletion(of: queue[1])
        #expect(front.listing(including: queue[1]) == nil)
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func frontOfARandomHistoryIsTheStartOfTheQueue(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var queue = try (0..<600).map(contender)
        var front = front(permits: Int.random(in: 1...6, using: &random), of: queue)
        var watched: Set<ContenderName> = []
        var served = 0
        for step in 0..<600 {
            switch Int.random(in: 0..<20, using: &random) {
            case 0: front.record(QueueListing(queue.map(\.string)))
            case 1...3: queue.append(try contender(600 + step))
            case 4...12:
                let left = queue.remove(at: Int.random(in: 0..<(step.isMultiple(of: 3) ? 40 : 4), using: &random))
                if watched.contains(left) { front.recordDeletion(of: left) }
            default:
                let own = queue[Int.random(in: 0..<8, using: &random)]
                guard let added = front.extend(past: own) else { continue }
                for name in added {
                    #expect(watched.insert(name).inserted)
                    if queue.contains(name) { front.confirmWatch(on: name) } else { front.recordDeletion(of: name) }
                }
                let listing = try #require(front.listing(including: own))
                #expect(queue.starts(with: listing.contenders))
                served += 1
            }
        }
        #expect(served > 100)
    }
}
