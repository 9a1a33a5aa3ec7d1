import Testing

@testable import ZooKeeper

/// What the C client makes of lists of servers; see `Bridge.list(_:after:)`.
@Suite struct ServerListTests {
    private func servers(_ numbers: [Int], port: Int = 2181) -> [String] { numbers.map { "10.0.0.\($0):\(port)" } }

    @Test(arguments: 1...9) func isOfOddLengthAndNamesAll(count: Int) {
        let list = Bridge.list(servers(Array(1...count)), after: ([], 0))
        #expect(list.count % 2 == 1)
        #expect(Set(list) == Set(servers(Array(1...count))))
    }

    /// - Parameter failures: how many attempts fail before the first connection.
    @Test(arguments: 2...9, 0...2) func neverTriesOneTwiceInARow(count: Int, failures: Int) {
        let list = Bridge.list(servers(Array(1...count)), after: ([], 0))
        // One after the other until there is a connection; then, with each loss, two places further than the number of failures.
        var attempts = Array(list.prefix(failures + 1))
        var place = failures + 1
        // Of two servers one has to follow itself somewhere: where the list begins anew.
        while attempts.count < (count == 2 ? list.count / 2 : 3 * list.count) {
            attempts.append(list[place % list.count])
            place += 2
        }
        for (one, next) in zip(attempts, attempts.dropFirst()) { #expect(one != next, "\(attempts)") }
    }

    /// After a loss it moves on by two places. Of an even number of servers, that would be every second one.
    @Test(arguments: 2...9) func leadsToAllFromAnyPlace(count: Int) {
        let list = Bridge.list(servers(Array(1...count)), after: ([], 0))
        for start in list.indices {
            let attempts = (0..<(2 * count - 1)).map { list[(start + 2 * $0) % list.count] }
            #expect(Set(attempts).count == count, "\(attempts)")
        }
    }

    /// Otherwise it would keep the old ones, as it compares no ports.
    @Test func isOfAnotherLengthWhereTheHostsAreTheSame() {
        let old = servers([1, 2, 3])
        let length = Bridge.list(old, after: ([], 0)).count
        #expect(Bridge.list(servers([1, 2, 3], port: 2182), after: (old, length)).count != length)
        #expect(Bridge.list(["10.0.0.1:1"], after: (["10.0.0.1:2"], 1)).count == 3)
    }

    /// More servers are a reason to move for it, and there are none.
    @Test func isNotLongerWhereAServerIsReplaced() {
        let old = servers([1, 2, 3])
        let length = Bridge.list(old, after: ([], 0)).count
        #expect(Bridge.list(servers([1, 2, 4]), after: (old, length)).count == length)
        #expect(Bridge.list(servers([1, 2]), after: (old, length)).count < length)
    }

    @Test func isEmptyOfNobody() {
        #expect(Bridge.list([], after: ([], 0)).isEmpty)
    }
}
