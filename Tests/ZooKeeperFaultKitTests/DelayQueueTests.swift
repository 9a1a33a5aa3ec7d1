import NIOCore
import Testing
import ZooKeeperTestKit

@testable import ZooKeeperFaultKit

@Suite struct DelayQueueTests {
    private let start = ContinuousClock.now
    private var generator = SeededGenerator(seed: 1)

    /// Returns, as text, the items that are due by the given time after the start.
    private func forwarded(_ flow: inout DelayQueue, until offset: Duration) -> [String] {
        var texts: [String] = []
        while let item = flow.next(at: start + offset) {
            switch item {
            case .bytes(let bytes): texts.append(String(buffer: bytes))
            case .end: texts.append("end")
            case .cut: texts.append("cut")
            }
        }
        return texts
    }

    private mutating func append(_ text: String, to flow: inout DelayQueue, at offset: Duration = .zero) {
        flow.append(.bytes(ByteBuffer(string: text)), at: start + offset, using: &generator)
    }

    @Test mutating func `Without faults, everything is forwarded immediately`() {
        var flow = DelayQueue(Conditions())
        append("a", to: &flow)
        append("b", to: &flow)
        flow.append(.end, at: start, using: &generator)
        #expect(!flow.isFinished)
        #expect(forwarded(&flow, until: .zero) == ["a", "b", "end"])
        #expect(flow.isFinished)
        #expect(flow.nextDue == nil)
    }

    @Test mutating func `The delay is measured from arrival`() {
        var flow = DelayQueue(Conditions(delay: .seconds(3)))
        append("a", to: &flow)
        append("b", to: &flow, at: .seconds(2))
        #expect(flow.nextDue == start + .seconds(3))
        #expect(forwarded(&flow, until: .seconds(2.9)) == [])
        #expect(forwarded(&flow, until: .seconds(3)) == ["a"])
        #expect(forwarded(&flow, until: .seconds(4.9)) == [])
        #expect(forwarded(&flow, until: .seconds(5)) == ["b"])
    }

    @Test mutating func `Jitter keeps the order, and the same seed gives the same times`() {
        func dues() -> [DelayQueue.Instant] {
            var flow = DelayQueue(Conditions(delay: .seconds(1), jitter: .seconds(2)))
            var generator = SeededGenerator(seed: 7)
            for _ in 0..<50 { flow.append(.bytes(ByteBuffer(string: "x")), at: start, using: &generator) }
            var dues: [DelayQueue.Instant] = []
            while let due = flow.nextDue {
                dues.append(due)
                #expect(flow.next(at: due) != nil)
            }
            return dues
        }
        let first = dues()
        #expect(first.count == 50)
        #expect(first == first.sorted())
        #expect(first.allSatisfy { (start + .seconds(1)...start + .seconds(3)).contains($0) })
        #expect(Set(first).count > 1)
        #expect(dues() == first)
    }

    @Test mutating func `A frozen flow keeps everything until it is thawed`() {
        var flow = DelayQueue(Conditions(isFrozen: true))
        append("a", to: &flow)
        flow.append(.end, at: start, using: &generator)
        #expect(flow.nextDue == nil)
        #expect(forwarded(&flow, until: .seconds(100)) == [])
        flow.apply(Conditions(), at: start + .seconds(100))
        #expect(forwarded(&flow, until: .seconds(100)) == ["a", "end"])
    }

    @Test mutating func `Nothing is forwarded after a discard`() {
        var flow = DelayQueue(Conditions(isFrozen: true))
        append("a", to: &flow)
        flow.discard()
        append("b", to: &flow)
        flow.apply(Conditions(), at: start)
        #expect(forwarded(&flow, until: .seconds(1)) == [])
        #expect(flow.isFinished)
    }

    @Test mutating func `Items appended after a cut are ignored`() {
        var flow = DelayQueue(Conditions())
        flow.append(.cut, at: start, using: &generator)
        append("late", to: &flow)
        flow.append(.end, at: start, using: &generator)
        #expect(forwarded(&flow, until: .zero) == ["cut"])
    }

    @Test mutating func `A shorter delay applies to in-flight data, but a longer one does not`() {
        var flow = DelayQueue(Conditions(delay: .seconds(10)))
        append("a", to: &flow)
        flow.apply(Conditions(delay: .seconds(60)), at: start + .seconds(1))
        #expect(flow.nextDue == start + .seconds(10))
        flow.apply(Conditions(delay: .seconds(2)), at: start + .seconds(1))
        #expect(flow.nextDue == start + .seconds(3))
        flow.apply(Conditions(), at: start + .seconds(1))
        #expect(forwarded(&flow, until: .seconds(1)) == ["a"])
    }

    @Test mutating func `A bandwidth limit paces data in small chunks`() {
        var flow = DelayQueue(Conditions(bytesPerSecond: 1000))
        append(String(repeating: "a", count: 500), to: &flow)
        append(String(repeating: "b", count: 500), to: &flow)
        #expect(forwarded(&flow, until: .milliseconds(49)) == [])
        #expect(forwarded(&flow, until: .milliseconds(50)) == [String(repeating: "a", count: 50)])
        let half = forwarded(&flow, until: .milliseconds(500)).joined()
        #expect(half == String(repeating: "a", count: 450))
        let rest = forwarded(&flow, until: .milliseconds(1000)).joined()
        #expect(rest == String(repeating: "b", count: 500))
        #expect(flow.nextDue == nil)
        // Idle time does not accumulate bandwidth credit.
        append(String(repeating: "c", count: 50), to: &flow, at: .seconds(5))
        #expect(flow.nextDue == start + .milliseconds(5050))
    }
}
