import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite struct AdmissionQueueTests {
    /// Drives a queue whose waiters are numbers, with a limit of 16,000 bytes.
    private struct Harness {
        var queue = AdmissionQueue<Int>(limit: 16_000)
        var tickets: [Int: AdmissionTicket] = [:]
        var admitted: [Int] = []
        var rejected: [Int] = []
        let conditions = AdmissionQueue<Int>.Conditions(writeLatency: nil, sessionTimeout: .seconds(12))

        mutating func request(_ call: Int, bytes: Int, lock: String? = nil, depth: Int = 0, waits: Bool = true) {
            var caller = AdmissionDemand.Caller()
            caller.depth = depth
            let path = NodePath(unchecked: "/" + (lock ?? "\(call)"))
            let demand = AdmissionDemand(path: path, bytes: bytes, weight: 1, waits: waits, caller: caller)
            let (ticket, verdict) = queue.request(demand, for: call, otherBytes: 0, mayOvertake: true)
            tickets[call] = ticket
            record(call, verdict)
            drain()
        }

        mutating func settle(_ call: Int, isWaiting: Bool = false) {
            if let ticket = tickets[call] { queue.settle(ticket, isWaiting: isWaiting, conditions) }
            drain()
        }

        mutating func remove(_ call: Int) {
            if let ticket = tickets.removeValue(forKey: call) { _ = queue.remove(ticket, conditions) }
            drain()
        }

        mutating func drain() {
            while let (call, verdict) = queue.next(otherBytes: 0) { record(call, verdict) }
        }

        private mutating func record(_ call: Int, _ verdict: AdmissionQueue<Int>.Verdict) {
            if verdict == .admitted { admitted.append(call) } else if verdict != .queued { rejected.append(call) }
        }
    }

    @Test func smallCallDoesNotOvertakeALargeOneButATryIsDecidedImmediately() {
        var harness = Harness()
        harness.request(1, bytes: 10_000)
        harness.request(2, bytes: 10_000)
        harness.request(3, bytes: 100)
        harness.request(4, bytes: 100, waits: false)
        harness.request(5, bytes: 5_000, waits: false)
        #expect(harness.admitted == [1, 4] && harness.rejected == [5])
        #expect(harness.tickets[3].flatMap(harness.queue.obstacle) == .noRoom)
        harness.remove(1)
        #expect(harness.admitted == [1, 4, 2, 3])
    }

    @Test func eachNestingLevelLeavesRoomForTheNext() {
        var harness = Harness()
        harness.request(0, bytes: 15_000)
        for call in 1...10 { harness.request(call, bytes: 100) }
        for call in 11...20 { harness.request(call, bytes: 100, depth: 1) }
        for call in 21...30 { harness.request(call, bytes: 100, depth: 2) }
        #expect(harness.admitted == [0, 11, 12, 13, 14, 15, 21, 22])
    }

    @Test func smallNestedCallPassesOneThatExceedsTheReserve() {
        var harness = Harness()
        harness.request(0, bytes: 15_000)
        harness.request(1, bytes: 3_000, depth: 1)
        harness.request(2, bytes: 100, depth: 1)
        #expect(harness.admitted == [0, 2])
    }

    @Test func nestedWaitersLeaveTheReserveToTheirHolder() {
        var harness = Harness()
        harness.request(0, bytes: 15_000)
        for call in 1...100 { harness.request(call, bytes: 10, lock: "hot", depth: 1) }
        for call in 1...100 { harness.settle(call, isWaiting: true) }
        harness.request(101, bytes: 100, depth: 1)
        #expect(harness.admitted.last == 101)
    }

    @Test func waitersStayWithinTheWatchesThatHoldersLeaveFree() {
        var harness = Harness(queue: AdmissionQueue(limit: Session.defaultEphemeralLimit))
        harness.request(0, bytes: WatchTable.byteBudget)
        harness.settle(0)
        for call in 1...200 {
            harness.request(call, bytes: 1_000, lock: "hot")
            harness.settle(call, isWaiting: true)
        }
        #expect((50...WatchTable.essentialReserve / 1_000).contains(harness.admitted.count - 1))
    }

    @Test func nestedCallsDoNotTakeTheWholeWindow() {
        var harness = Harness()
        for call in 0..<64 { harness.request(call, bytes: 10, depth: 1) }
        harness.request(1_000, bytes: 10)
        for call in 64..<100 { harness.request(call, bytes: 10, depth: 1) }
        for call in 0..<2 { harness.remove(call) }
        #expect(harness.admitted.suffix(2).sorted() == [64, 1_000])
    }

    @Test func deepenedCallUsesTheReserve() throws {
        var harness = Harness()
        harness.request(0, bytes: 15_000)
        harness.request(1, bytes: 100)
        harness.request(2, bytes: 100)
        harness.queue.deepen(try #require(harness.tickets[2]), to: 1)
        harness.drain()
        #expect(harness.admitted == [0, 2])
        harness.remove(0)
        #expect(harness.admitted == [0, 2, 1])
    }

    @Test func deferredCallsResumeWhenHalfOfTheWaitersHaveLeft() {
        var harness = Harness()
        for call in 0..<12 {
            harness.request(call, bytes: 1_000, lock: "hot")
            harness.settle(call, isWaiting: true)
        }
        harness.request(12, bytes: 1_000)
        #expect(harness.admitted == Array(0..<8) + [12])
        #expect(harness.tickets[8].flatMap(harness.queue.obstacle) == .waiters(8))
        harness.remove(8)
        for call in 0..<3 { harness.remove(call) }
        #expect(harness.admitted.count == 9)
        harness.remove(3)
        #expect(harness.admitted.suffix(3) == [9, 10, 11])
    }

    @Test(arguments: 0..<40)
    func randomCallsStayWithinTheLimitKeepTheirOrderAndAllEnd(seed: UInt64) {
        var state = seed
        func random(_ count: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % count
        }
        var harness = Harness()
        var locks: [Int: Int] = [:]
        for call in 0..<300 {
            let lock = random(4)
            let (depth, waits) = (random(5) == 0 ? 1 + random(9) : 0, random(10) > 0)
            if depth == 0, waits { locks[call] = lock }
            harness.request(
                call, bytes: 50 + random(random(8) == 0 ? 4_000 : 400), lock: "\(lock)", depth: depth, waits: waits)
            if let last = harness.admitted.last { harness.settle(last, isWaiting: random(4) > 0) }
            harness.settle(random(call + 1), isWaiting: random(4) > 0)
            if random(2) == 0 { harness.remove(random(call + 1)) }
            #expect(harness.queue.reservedBytes <= 16_000)
        }
        var ended = 0
        while ended < harness.admitted.count {
            harness.remove(harness.admitted[ended])
            ended += 1
        }
        #expect(harness.queue.queuedCount == 0 && harness.queue.deferredCount == 0 && harness.queue.crowds.isEmpty)
        #expect(harness.queue.reservedBytes == 0 && harness.queue.window.inFlight == 0)
        for lock in 0..<4 {
            let order = harness.admitted.filter { locks[$0] == lock }
            #expect(order == order.sorted())
        }
    }
}
