#if CTransport || !NIOTransport
import Testing

@testable import ZooKeeper

@Suite struct SendOrderTests {
    private let read = Request.exists(.root, watch: nil)
    private let credential = Request.authenticate(.digest(user: "shop", password: "secret"))

    /// Simulates a connection that sends numbered requests as ``SendOrder`` allows, and completes them in order.
    private struct Connection {
        var order = SendOrder()
        var sent: [UInt64] = []
        var unanswered = 0

        mutating func submit(_ request: Request, _ number: UInt64) {
            if order.admit(request, RequestID(key: number), pendingCount: unanswered) { send(number) }
        }

        mutating func completeOldest() {
            unanswered -= 1
            while let next = order.next(pendingCount: unanswered) { send(next.id.key) }
        }

        private mutating func send(_ number: UInt64) {
            sent.append(number)
            unanswered += 1
        }
    }

    @Test func ordinaryRequestsNeverWait() {
        var connection = Connection()
        for number in 0..<5 { connection.submit(read, UInt64(number)) }
        #expect(connection.sent == [0, 1, 2, 3, 4])
        #expect(connection.order.queued.isEmpty)
    }

    @Test func credentialIsNeverInFlightWithOtherRequests() {
        var connection = Connection()
        for number in [1, 2] as [UInt64] { connection.submit(read, number) }
        connection.submit(credential, 3)
        // These wait behind the credential, even though the C client would accept them.
        for number in [4, 5] as [UInt64] { connection.submit(read, number) }
        #expect(connection.sent == [1, 2])
        connection.completeOldest()
        #expect(connection.sent == [1, 2])
        connection.completeOldest()
        #expect(connection.sent == [1, 2, 3])
        connection.submit(read, 6)
        #expect(connection.sent == [1, 2, 3])
        connection.completeOldest()
        #expect(connection.sent == [1, 2, 3, 4, 5, 6])
        connection.submit(read, 7)
        #expect(connection.sent.last == 7)
    }

    @Test func credentialsAreSentOneAtATime() {
        var connection = Connection()
        for number in [1, 2, 3] as [UInt64] { connection.submit(credential, number) }
        connection.submit(read, 4)
        #expect(connection.sent == [1])
        connection.completeOldest()
        connection.completeOldest()
        #expect(connection.sent == [1, 2, 3])
        connection.completeOldest()
        #expect(connection.sent == [1, 2, 3, 4])
    }
}

@Suite struct WatchContextTests {
    @Test func contextIdentifiesWatchByKeyOrPath() throws {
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
    @Test func reservedNumbersAreSkipped() {
        // Start just before the margin. The skip then moves far past zero.
        var numbers = RequestNumbers(next: -RequestNumbers.margin - 2)
        let early = (0..<2).map { _ in numbers.count(at: 0) }
        #expect(early == [0, 0])
        let skipped = numbers.count(at: 0)
        #expect(skipped == 2 * RequestNumbers.margin)
        let late = (0..<5).map { _ in numbers.count(at: 0) }
        #expect(late == [0, 0, 0, 0, 0])
    }

    /// If the tracked number overtook the real one, the reserved numbers would not be skipped on the next wraparound.
    @Test func trackedNumberNeverExceedsCClientNumber() {
        let (now, uncounted): (Int32, Int32) = (1_800_000_000, 300)
        // Mirrors `get_xid` in zookeeper.c.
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

    @Test func numbersWrapAroundWithoutOverflow() {
        var numbers = RequestNumbers(next: .max)
        let counted = (0..<3).map { _ in numbers.count(at: 0) }
        #expect(counted == [0, 0, 0])
    }
}
#endif
