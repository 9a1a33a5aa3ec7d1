import Testing

@testable import ZooKeeper

@Suite struct SendOrderTests {
    private let read = Request.exists(.root, watch: nil)
    private let credential = Request.authenticate(.digest(user: "shop", password: "secret"))

    /// Requests by number, handed over as ``SendOrder`` says; the first ones may be answered.
    private struct Line {
        var order = SendOrder()
        var sent: [UInt64] = []
        var unanswered = 0

        mutating func make(_ request: Request, _ number: UInt64) {
            if order.admits(request, RequestID(key: number), unanswered: unanswered) { send(number) }
        }

        mutating func answer() {
            unanswered -= 1
            while let next = order.next(unanswered: unanswered) { send(next.id.key) }
        }

        private mutating func send(_ number: UInt64) {
            sent.append(number)
            unanswered += 1
        }
    }

    @Test func ordinaryRequestsNeverWait() {
        var line = Line()
        for number in 0..<5 { line.make(read, UInt64(number)) }
        #expect(line.sent == [0, 1, 2, 3, 4])
        #expect(line.order.held.isEmpty)
    }

    @Test func aCredentialTravelsAlone() {
        var line = Line()
        for number in [1, 2] as [UInt64] { line.make(read, number) }
        line.make(credential, 3)
        // Behind the credential, though the C client would take them.
        for number in [4, 5] as [UInt64] { line.make(read, number) }
        #expect(line.sent == [1, 2])
        line.answer()
        #expect(line.sent == [1, 2])
        line.answer()
        #expect(line.sent == [1, 2, 3])
        line.make(read, 6)
        #expect(line.sent == [1, 2, 3])
        line.answer()
        #expect(line.sent == [1, 2, 3, 4, 5, 6])
        line.make(read, 7)
        #expect(line.sent.last == 7)
    }

    @Test func credentialsFollowOneAnother() {
        var line = Line()
        for number in [1, 2, 3] as [UInt64] { line.make(credential, number) }
        line.make(read, 4)
        #expect(line.sent == [1])
        line.answer()
        line.answer()
        #expect(line.sent == [1, 2, 3])
        line.answer()
        #expect(line.sent == [1, 2, 3, 4])
    }
}

@Suite struct WatchContextTests {
    @Test func aNumberLeadsBackToTheWatch() throws {
        var table = WatchTable(prefixLength: 0)
        let lists: [WatchTable.List] = [.data, .exists, .children]
        for number in 0..<900 {
            let (path, list) = (try NodePath("/parent/n\(number)"), lists[number % 3])
            let watch = try #require(table.insert(path: path, list: list) { _ in })
            switch WatchContext(number: WatchContext(watch, in: list).number) {
            case .key(let key): #expect(key == watch.key && number < 256)
            case .path(let found):
                #expect(found == list && number >= 256)
                #expect(table.id(of: path, in: found)?.key == watch.key)
                #expect(table.id(of: path, in: lists[(number + 1) % 3]) == nil)
            }
        }
    }
}

@Suite struct RequestNumberTests {
    @Test func theReservedNumbersAreSkipped() {
        // Up to the margin, and then far behind zero.
        var numbers = RequestNumbers(next: -RequestNumbers.margin - 2)
        let early = (0..<2).map { _ in numbers.count(at: 0) }
        #expect(early == [0, 0])
        let skipped = numbers.count(at: 0)
        #expect(skipped == 2 * RequestNumbers.margin)
        let late = (0..<5).map { _ in numbers.count(at: 0) }
        #expect(late == [0, 0, 0, 0, 0])
    }

    /// Or they would not be skipped the next time.
    @Test func theyStayBehindThoseOfTheCClient() {
        let (now, uncounted): (Int32, Int32) = (1_800_000_000, 300)
        // As in zookeeper.c: `get_xid`.
        var last: Int32 = -RequestNumbers.margin - 10 + uncounted
        func next() -> Int32 {
            if last == -1 { last = now }
            defer { last &+= 1 }
            return last
        }
        var numbers = RequestNumbers(next: -RequestNumbers.margin - 10)
        for _ in 0..<100 {
            for _ in 0..<numbers.count(at: now) { _ = next() }
            let number = next()
            #expect(!(-8..<0).contains(number))
        }
        #expect(numbers.next <= last && last - numbers.next <= RequestNumbers.margin)
    }

    @Test func theyGoRound() {
        var numbers = RequestNumbers(next: .max)
        let counted = (0..<3).map { _ in numbers.count(at: 0) }
        #expect(counted == [0, 0, 0])
    }
}
