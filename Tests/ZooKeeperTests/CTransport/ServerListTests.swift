#if CTransport || !NIOTransport
import Testing

@testable import ZooKeeper

/// Tests how the C client would traverse the lists that `CClientTransport.serverList(_:after:)` builds.
@Suite struct ServerListTests {
    private func servers(_ numbers: [Int], port: Int = 2181) -> [String] { numbers.map { "10.0.0.\($0):\(port)" } }

    @Test(arguments: 1...9) func listHasOddLengthAndContainsEveryServer(count: Int) {
        let list = CClientTransport.serverList(servers(Array(1...count)), after: ([], 0))
        #expect(list.count % 2 == 1)
        #expect(Set(list) == Set(servers(Array(1...count))))
    }

    /// - Parameter failures: The number of attempts that fail before the first connection.
    @Test(arguments: 2...9, 0...2) func sameServerIsNeverTriedTwiceInARow(count: Int, failures: Int) {
        let list = CClientTransport.serverList(servers(Array(1...count)), after: ([], 0))
        // The C client tries the entries in order until it connects, and advances by two after each lost connection.
        var attempts = Array(list.prefix(failures + 1))
        var position = failures + 1
        // With two servers, one must repeat where the list wraps around, so stop before that point.
        while attempts.count < (count == 2 ? list.count / 2 : 3 * list.count) {
            attempts.append(list[position % list.count])
            position += 2
        }
        for (one, next) in zip(attempts, attempts.dropFirst()) { #expect(one != next, "\(attempts)") }
    }

    /// The C client advances by two after a lost connection, which could skip half of an even number of servers.
    @Test(arguments: 2...9) func everyServerIsReachedFromAnyPosition(count: Int) {
        let list = CClientTransport.serverList(servers(Array(1...count)), after: ([], 0))
        for start in list.indices {
            let attempts = (0..<(2 * count - 1)).map { list[(start + 2 * $0) % list.count] }
            #expect(Set(attempts).count == count, "\(attempts)")
        }
    }

    /// The C client ignores ports, so it would keep the old servers if the new list had the same length.
    @Test func lengthChangesWhenOnlyPortsChange() {
        let old = servers([1, 2, 3])
        let length = CClientTransport.serverList(old, after: ([], 0)).count
        #expect(CClientTransport.serverList(servers([1, 2, 3], port: 2182), after: (old, length)).count != length)
        #expect(CClientTransport.serverList(["10.0.0.1:1"], after: (["10.0.0.1:2"], 1)).count == 3)
    }

    /// A longer list could make the C client move to another server, even though no server was added.
    @Test func listDoesNotGrowWhenServerIsReplacedOrRemoved() {
        let old = servers([1, 2, 3])
        let length = CClientTransport.serverList(old, after: ([], 0)).count
        #expect(CClientTransport.serverList(servers([1, 2, 4]), after: (old, length)).count == length)
        #expect(CClientTransport.serverList(servers([1, 2]), after: (old, length)).count < length)
    }

    @Test func listIsEmptyWithoutAddresses() {
        #expect(CClientTransport.serverList([], after: ([], 0)).isEmpty)
    }
}
#endif
