import Testing

@testable import ZooKeeperLocks

struct WaiterQueueTests {
    @Test func removeReturnsNumberOfWaitersAhead() {
        var line = WaiterQueue<String>()
        let tickets = ["a", "b", "c", "d"].map { line.append($0) }
        #expect(line.remove(tickets[1])?.ahead == 1)
        #expect(line.remove(tickets[1]) == nil)
        let last = line.remove(tickets[3])
        #expect(last?.waiter == "d" && last?.ahead == 2)
        #expect(line.waiting == ["a", "c"] && line.count == 2)
        #expect(line.popFirst() == "a" && line.popFirst() == "c" && line.popFirst() == nil)
        #expect(line.remove(tickets[0]) == nil)
    }

    /// Models one task that holds its turn for a long time while many others stop waiting behind it.
    @Test func removedWaitersDoNotAccumulate() {
        var line = WaiterQueue<Int>()
        let first = line.append(-1)
        for number in 0..<10_000 {
            let ticket = line.append(number)
            if !number.isMultiple(of: 1000) { #expect(line.remove(ticket)?.waiter == number) }
        }
        #expect(line.slotCount < 200)
        #expect(line.waiting == [-1] + stride(from: 0, to: 10_000, by: 1000))
        #expect(line.remove(first)?.ahead == 0)
        #expect(line.popFirst() == 0)
    }
}
