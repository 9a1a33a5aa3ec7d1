import Testing
@testable import ZooKeeper

/// When a server that does not answer is given up.
struct PatienceTests {
    private let start = Uptime.now

    private func patience() -> Patience {
        var patience = Patience()
        patience.attempt = start
        return patience
    }

    @Test func aServerHasASecond() {
        var patience = patience()
        #expect(patience.judge(at: start + .milliseconds(300), addresses: 1) == .wait(.milliseconds(700)))
        #expect(patience.judge(at: start + .milliseconds(1001), addresses: 1) == .giveUp)
    }

    @Test(arguments: [(1, 1), (2, 1), (3, 1), (4, 2), (5, 2)])
    func atMostHalfOfTheAddressesAreGivenUp(addresses: Int, expected: Int) {
        var patience = patience()
        for number in 1...expected {
            #expect(patience.judge(at: start + .milliseconds(1001 * number), addresses: addresses) == .giveUp)
        }
        #expect(patience.judge(at: start + .seconds(10), addresses: addresses) == .leaveIt)
    }

    @Test func theTimeOfASuspendedProcessDoesNotCount() {
        var patience = patience()
        #expect(patience.judge(at: start + .seconds(60), addresses: 3) == .wait(.seconds(1)))
        #expect(patience.judge(at: start + .seconds(61), addresses: 3) == .giveUp)
    }
}
