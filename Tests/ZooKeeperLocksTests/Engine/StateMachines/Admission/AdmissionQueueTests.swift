import TestSupport
import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite struct AdmissionQueueTests {
    /// Drives a queue whose waiters are numbers, with a limit of 16,000 bytes.
    private struct Harness {
        var queue = AdmissionQueue<Int>(limit: 16_000)
        var tickets: [Int: UInt64] = [:]
        var admitted: [Int] = []
        var rejected: [Int] = []
        var conditions = AdmissionConditions(now: .origin, sessionTimeout: .seconds(12))

        mutating func request(
            _ call: Int, bytes: Int, lock: String? = nil, depth: Int = 0, waits: Bool = true, timeout: Duration? = nil,
            kind: AdmissionDemand.Kind = .exclusive, goesFirst: Bool = false
        ) {
            var demand = AdmissionDemand(
                kind: kind, path: NodePath(unchecked: "/" + (lock ?? "\(call)")), waits: waits, goesFirst: goesFirst,
                bytes: bytes,
                timeout: timeout.map { ($0, conditions.now + $0) }, caller: .init(depth: depth))
            demand.locks.add(demand.path.hashValue)
            let (ticket, verdict) = queue.request(demand, for: call, conditions)
            tickets[call] = ticket
            record(call, verdict)
            drain()
        }

        mutating func settle(_ call: Int, isWaiting: Bool = false) {
            if let ticket = tickets[call] { queue.advance(ticket, to: isWaiting ? .waiting : .settled, conditions) }
            drain()
        }

        mutating func remove(_ call: Int) {
            if let ticket = tickets.removeValue(forKey: call) { _ = queue.remove(ticket, conditions) }
            drain()
        }

        mutating func drain() {
            while let (call, verdict) = queue.next(conditions) { record(call, verdict) }
        }

        private mutating func record(_ call: Int, _ verdict: AdmissionQueue<Int>.Verdict) {
            if verdict == .admitted { admitted.append(call) } else if verdict != .queued { rejected.append(call) }
        }
    }

    @Test func smallCallsPassALargeOneUpToALimitAndATryIsDecidedImmediately() {
        var harness = Harness()
        for call in 1...2 { harness.request(call, bytes: 10_000) }
        for call in 3...5 { harness.request(call, bytes: 100) }
        harness.request(6, bytes: 400, waits: false)
        harness.request(7, bytes: 5_000, waits: false)
        #expect(harness.admitted == [1, 3, 4, 6] && harness.rejected == [7])
        harness.remove(1)
        #expect(harness.admitted == [1, 3, 4, 6, 2, 5])
    }

    @Test(arguments: [14_950, 15_500]) func longLivedPasserDoesNotBlockTheCallsThatItPassed(bytes: Int) {
        var harness = Harness()
        harness.request(1, bytes: 1_000)
        for call in 2...3 { harness.request(call, bytes: bytes) }
        harness.request(4, bytes: 100)
        for call in 1...2 { harness.remove(call) }
        #expect(harness.admitted == [1, 4, 2, 3])
    }

    @Test func outerCallEntersASessionThatALeadersCallsKeepFull() {
        var harness = Harness()
        for call in 0..<100 { harness.request(call, bytes: 300, depth: 1) }
        harness.request(-1, bytes: 100)
        #expect(harness.admitted == Array(0..<51) + [-1])
    }

    @Test func readersDoNotPassAWriterThatStaysInTheClient() {
        var harness = Harness()
        harness.request(0, bytes: 14_900)
        harness.request(1, bytes: 100, lock: "a", kind: .shared)
        harness.settle(1)
        harness.request(2, bytes: 100, lock: "a", depth: 1)
        harness.request(3, bytes: 100, lock: "a", depth: 2, kind: .shared)
        #expect(harness.admitted == [0, 1])
    }

    @Test func jobPassesABacklogWhoseLocksAllHaveDifferentParents() {
        var harness = Harness()
        for call in 0..<1_000 { harness.request(call, bytes: 10, lock: "orders/\(call)/lock") }
        harness.request(-1, bytes: 10, lock: "jobs/report", goesFirst: true)
        harness.remove(0)
        #expect(harness.admitted.last == -1)
    }

    @Test func longerPathGetsItsTurnInAFullSession() {
        var harness = Harness()
        for call in 0..<1_000 { harness.request(call, bytes: 300, lock: "orders/\(call)") }
        harness.request(-1, bytes: 400, lock: "jobs/report")
        for call in 0..<50 { harness.remove(call) }
        #expect(harness.admitted.contains(-1))
    }

    @Test func lateCallIsPassedButStillEnters() {
        var harness = Harness()
        harness.request(0, bytes: 15_000)
        harness.request(1, bytes: 100, lock: "a", timeout: .seconds(10))
        harness.request(2, bytes: 100, lock: "a", timeout: .seconds(12))
        harness.request(3, bytes: 100, lock: "a")
        harness.settle(0)
        harness.queue.entryDuration = .seconds(1)
        harness.conditions.now = .origin + .seconds(9)
        harness.remove(0)
        #expect(harness.admitted == [0, 2, 3, 1])
    }

    @Test(arguments: [(8.0, [0, 3, 2]), (9.5, [0, 2, 3])])
    func callWithAQuarterLeftIsPassedOnlyJustAfterAnExpiry(seconds: Double, order: [Int]) {
        var harness = Harness()
        harness.request(0, bytes: 15_000)
        for (call, timeout) in [(1, 8), (2, 10), (3, 20)] {
            harness.request(call, bytes: 100, timeout: .seconds(timeout))
        }
        harness.settle(0)
        harness.conditions.now = .origin + .seconds(8)
        harness.remove(1)
        harness.conditions.now = .origin + .seconds(seconds)
        harness.remove(0)
        #expect(harness.admitted == order)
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
        harness.conditions.watchedBytes = WatchTable.byteBudget - WatchTable.essentialReserve
        for call in 1...200 {
            harness.request(call, bytes: 1_000, lock: "hot")
            harness.settle(call, isWaiting: true)
        }
        #expect((20...WatchTable.essentialReserve / 3_000).contains(harness.admitted.count - 1))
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

    @Test func waitersForOneLockTakeAtMostHalfOfTheRoom() {
        var harness = Harness()
        for call in 0..<12 {
            harness.request(call, bytes: 1_000, lock: "hot")
            harness.settle(call, isWaiting: true)
        }
        harness.request(12, bytes: 1_000)
        harness.settle(12)
        #expect(harness.admitted == Array(0..<8) + [12])
        harness.remove(8)
        for call in 0..<2 { harness.remove(call) }
        #expect(harness.admitted.dropFirst(9) == [9, 10])
    }

    @Test func longQueueIsRefilledInBatches() {
        var harness = Harness()
        for call in 0..<200 {
            harness.request(call, bytes: 80, lock: "hot")
            harness.settle(call, isWaiting: true)
        }
        for call in 0..<20 { harness.remove(call) }
        #expect(harness.admitted.count == 100)
        _ = harness.queue.refresh()
        harness.drain()
        #expect(harness.admitted == Array(0..<120))
    }

    @Test(arguments: 0..<UInt64(TestSelection.size(40, quick: 3)))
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
                call, bytes: [50, 200, 450, 4_000][lock], lock: "\(lock)", depth: depth, waits: waits)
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
        #expect(harness.queue.queuedCount == 0 && harness.queue.waitingBytes == 0 && harness.queue.locks.isEmpty)
        #expect(harness.queue.reservedBytes == 0 && harness.queue.window.inFlight == 0)
        for lock in 0..<4 {
            let order = harness.admitted.filter { locks[$0] == lock }
            #expect(order == order.sorted())
        }
    }
}
