import Logging
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite struct SlotArrayTests {
    @Test func keyIsInvalidAfterRemoval() {
        var slots = SlotArray<String>()
        let first = slots.insert("a")
        let second = slots.insert("b")
        #expect(slots.remove(first) == "a")
        #expect(slots.remove(first) == nil)
        let reused = slots.insert("c")
        #expect(reused != first)
        #expect(slots[first] == nil)
        #expect(slots[reused] == "c")
        #expect(slots[second] == "b")
        #expect(slots.count == 2)
        #expect(reused < 1 << 48)
    }

    @Test func unknownKeysRemoveNothing() {
        var slots = SlotArray<Int>()
        #expect(slots.remove(0) == nil)
        #expect(slots.remove(.max) == nil)
        _ = slots.insert(1)
        #expect(slots.remove(1 << 24) == nil)
        #expect(slots.removeAll() == [1])
        #expect(slots.count == 0)
    }
}

@Suite struct RequestTableTests {
    private func entry(
        deadline: Uptime, _ handler: @escaping @Sendable (RequestResult) -> Void = { _ in }
    )
        -> RequestTable.Entry
    {
        RequestTable.Entry(
            completion: .handler(handler),
            details: .init(deadline: .firm(at: deadline.instant), isWrite: true, isSent: true, watch: nil))
    }

    @Test func cancellationBeforeRecordRejectsTheRequest() {
        var table = RequestTable()
        let id = table.reserve()
        #expect(table.cancel(id) == nil)
        #expect(table.record(id, entry(deadline: .now)) == false)
        #expect(table.count == 0)
    }

    @Test func cancellationAfterResponseIsIgnored() {
        var table = RequestTable()
        let id = table.reserve()
        #expect(table.record(id, entry(deadline: .now)) == true)
        #expect(table.remove(id) != nil)
        #expect(table.cancel(id) == nil)
        #expect(table.remove(id) == nil)
        #expect(table.count == 0)
    }

    @Test func lateResponseToAbandonedRequestStillReturnsItsWatch() throws {
        var table = RequestTable()
        let watch = WatchID(key: 1, subscriber: 1)
        func entry(isSent: Bool) -> RequestTable.Entry {
            RequestTable.Entry(
                completion: .handler { _ in },
                details: .init(deadline: .firm(after: .seconds(-1)), isWrite: false, isSent: isSent, watch: watch))
        }
        let cancelled = table.insert(entry(isSent: true))
        #expect(table.cancel(cancelled) != nil)
        #expect(table.cancel(cancelled) == nil)
        let late = table.remove(cancelled)
        #expect(late?.details.watch == watch)
        #expect(late?.completion == nil)
        let overdue = table.insert(entry(isSent: true))
        #expect(table.removeOverdue(at: .now, hasBacklog: false).count == 1)
        #expect(table.removeOverdue(at: .now, hasBacklog: false).isEmpty)
        #expect(table.remove(overdue)?.details.watch == watch)
        // A request that was never sent gets no response, so its entry is removed immediately.
        let parked = table.insert(entry(isSent: false))
        #expect(table.cancel(parked) != nil)
        #expect(table.count == 0)
    }

    @Test func overdueRequestsAreRemoved() {
        var table = RequestTable()
        let now = Uptime.now
        let late = table.insert(entry(deadline: now - .seconds(1)))
        let early = table.insert(entry(deadline: now + .seconds(1)))
        let reserved = table.reserve()
        #expect(table.earliestDeadline == now - .seconds(1))
        #expect(table.removeOverdue(at: now, hasBacklog: false).count == 1)
        #expect(table.remove(late) == nil)
        #expect(table.earliestDeadline == now + .seconds(1))
        #expect(table.remove(early) != nil)
        // Removing all requests must keep a slot that is reserved but not yet recorded.
        #expect(table.removeAll().isEmpty)
        #expect(table.record(reserved, entry(deadline: now)) == true)
    }
}

@Suite struct TimerHeapTests {
    /// A slot's generation repeats after 2^24 uses. A key from a second heap reproduces that without so many.
    @Test func staleKeyDoesNotRemoveALaterValueWithTheSameSlotAndGeneration() {
        var (heap, other) = (TimerHeap<Int>(), TimerHeap<Int>())
        other.remove(other.insert(0, due: .origin))
        let stale = other.insert(0, due: .origin)
        let first = heap.insert(1, due: .origin)
        _ = heap.insert(2, due: .origin)
        heap.remove(first)
        _ = heap.insert(3, due: .origin)
        #expect(heap.remove(stale) == nil)
    }

    @Test func valuesArePoppedInDeadlineOrder() {
        var heap = TimerHeap<Int>()
        var generator = SeededGenerator(seed: 3)
        let start = Uptime.now
        var keys: [(TimerHeap<Int>.Key, Int)] = []
        for _ in 0..<2000 {
            let delay = Int.random(in: 0..<500, using: &generator)
            keys.append((heap.insert(delay, due: start + .milliseconds(delay)), delay))
        }
        var expected = keys.map(\.1)
        for index in stride(from: 0, to: 2000, by: 3) {
            let removed = heap.remove(keys[index].0)
            #expect(removed == keys[index].1)
            expected[index] = -1
        }
        let tooEarly = heap.popDue(at: start - .seconds(1))
        #expect(tooEarly == nil)
        var popped: [Int] = []
        while let value = heap.popDue(at: start + .seconds(1)) { popped.append(value) }
        #expect(popped == expected.filter { $0 >= 0 }.sorted())
        #expect(heap.count == 0)
        let earliest = heap.earliest
        #expect(earliest == nil)
    }

    @Test func cancelledTimersDoNotAccumulate() {
        var heap = TimerHeap<Int>()
        let due = Uptime.now + .seconds(3600)
        for value in 0..<100_000 { heap.remove(heap.insert(value, due: due)) }
        #expect(heap.count == 0)
        #expect(heap.capacityInUse <= 65)
    }
}

@Suite struct LogThrottleTests {
    @Test func excessLinesAreSuppressedAndCounted() {
        var throttle = LogThrottle()
        let start = ContinuousClock.now
        var admitted = 0
        for second in 0..<10_000 where throttle.admits(at: start + .seconds(second)) { admitted += 1 }
        #expect(admitted <= LogThrottle.burst + 1000)
        let (suppressed, again) = (throttle.takeSuppressed(), throttle.takeSuppressed())
        #expect(suppressed == 10_000 - admitted)
        #expect(again == 0)
    }
}

extension RequestTable {
    fileprivate mutating func remove(_ id: RequestID) -> (completion: Completion?, details: Details)? {
        var completion: Completion?
        return remove(id, completion: &completion).map { (completion, $0) }
    }
}
