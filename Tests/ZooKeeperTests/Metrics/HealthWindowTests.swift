import Testing

@testable import ZooKeeper

@Suite struct HealthWindowTests {
    private func health(lease: Int, of timeout: Int, watches: Double = 0, calls: Int = 0) -> SessionHealth {
        SessionHealth(
            lease: .init(remaining: .seconds(lease), timeout: .seconds(timeout)), watchUsage: watches,
            queuedCalls: calls)
    }

    @Test func worstSessionIsReportedAndCallsAreAddedUp() {
        var window = HealthWindow()
        let sessions = [health(lease: 2, of: 4, watches: 0.5, calls: 1), health(lease: 3, of: 30, calls: 2)]
        #expect(window.add(sessions) == health(lease: 3, of: 30, watches: 0.5, calls: 3))
        #expect(window.add([]) == nil)
        #expect(window.add([health(lease: 5, of: 12)]) == health(lease: 5, of: 12))
    }

    @Test func shortLeaseStaysVisibleForOneWindow() {
        var window = HealthWindow()
        _ = window.add([health(lease: 1, of: 12)])
        let reported = (0..<HealthWindow.length).map { _ in window.add([health(lease: 5, of: 12)])?.lease.remaining }
        #expect(reported == Array(repeating: .seconds(1), count: HealthWindow.length - 1) + [.seconds(5)])
    }
}
