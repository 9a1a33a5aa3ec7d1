import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite struct QueueListingTests {
    private static func name(_ number: Int32, _ digit: String = "f") -> String {
        let digits = String(number.magnitude)
        let zeros = String(repeating: "0", count: max(0, (number < 0 ? 9 : 10) - digits.count))
        let identifier = String(repeating: "0", count: 32 - digit.count) + digit
        return "_c_\(identifier)-lock-" + (number < 0 ? "-" : "") + zeros + digits
    }

    /// Contenders are ordered by sequence number and then by name, anywhere in the range of sequence numbers.
    @Test func aheadReturnsPrecedingContendersInOrder() throws {
        var generator = SeededGenerator(seed: 7)
        let places: [Int32] = [.min, .max, 0, -1, 1 << 30, -(1 << 30)]
        for _ in 0..<2000 {
            let names = (0..<Int.random(in: 1...12, using: &generator)).map { index in
                let place = places.randomElement(using: &generator) ?? 0
                let digit = Bool.random(using: &generator) ? "\(index)" : "f"
                return Self.name(place &+ Int32.random(in: -3...3, using: &generator), digit)
            }
            let queue = QueueListing(Array(Set(names)).shuffled(using: &generator) + ["config", "lock-"])
            #expect(queue.contenders.count == Set(names).count)
            for name in names {
                let own = try #require(ContenderName(name))
                let ahead = try #require(queue.ahead(of: own))
                #expect(Set(ahead) == Set(queue.contenders.filter { $0 != own && $0.precedes(own) }))
                for (first, second) in zip(ahead, ahead.dropFirst()) { #expect(first.precedes(second)) }
            }
        }
    }

    @Test func aheadIsNilForUnlistedContender() throws {
        let own = try #require(ContenderName(Self.name(5)))
        #expect(QueueListing([]).ahead(of: own) == nil)
        #expect(QueueListing([Self.name(4), Self.name(6)]).ahead(of: own) == nil)
        #expect(QueueListing([Self.name(5, "e"), Self.name(5, "0")]).ahead(of: own) == nil)
    }

    /// Covers a short queue, and a long one in which thousands of contenders search for their znodes, as they do after
    /// a connection loss. They must not each scan all names.
    @Test(.cpuBound) func lookupByUUIDFindsEachContendersNodes() {
        lookUpEachContender(count: 3)
        expectLinearCost(upTo: 20_000, lookUpEachContender)
    }

    private func lookUpEachContender(count: Int) {
        func uuid(_ index: Int) -> String { "00000000-1111-2222-3333-" + String(100_000_000_000 + index) }
        func name(_ number: Int, _ index: Int) -> String {
            ContenderName.prefix(uuid: uuid(index)) + String(String(10_000_000_000 + number).dropFirst())
        }
        // The last contender has a duplicate znode at the head of the queue.
        let queue = QueueListing([name(0, count)] + (1...count).map { name($0, $0) })
        for index in 1..<count { #expect(queue.contenders(of: uuid(index)).map(\.string) == [name(index, index)]) }
        #expect(queue.contenders(of: uuid(count)).map(\.string) == [name(0, count), name(count, count)])
        #expect(queue.contenders(of: uuid(0)).isEmpty)
    }

    /// After a reconnect, every waiter of a semaphore evaluates its position. They must not each count all contenders
    /// ahead.
    @Test(.cpuBound) func grantConditionScalesToLongSemaphoreQueue() {
        expectLinearCost(upTo: 20_000, evaluateEachWaiter)
    }

    @Test(.cpuBound, arguments: [QueuePolicy.read, .permits(1, of: 10_000)])
    func grantingManySharedHoldersHasLinearCost(policy: QueuePolicy) {
        expectLinearCost(upTo: 10_000) { count in
            let prefix = policy.prefix(uuid: RandomUUID.next())
            let queue = QueueListing((1...count).map { prefix + String(10_000_000_000 + $0).dropFirst() })
            #expect(queue.contenders.allSatisfy { QueueView(queue, own: $0, policy: policy)?.grantCondition == .now })
        }
    }

    private func evaluateEachWaiter(count: Int) {
        let names = (1...count).map {
            "_c_00000000-1111-2222-3333-444455556666-permits-1-" + String(10_000_000_000 + $0).dropFirst()
        }
        let queue = QueueListing(names)
        for (ahead, name) in names.enumerated() {
            let view = QueueView(queue, own: ContenderName(name), policy: .permits(1, of: 5))
            #expect(
                view?.grantCondition
                    == (ahead < 5 ? .now : ahead == 5 ? .afterEnoughReleases : .afterPredecessor(isHead: false)))
        }
    }
}
