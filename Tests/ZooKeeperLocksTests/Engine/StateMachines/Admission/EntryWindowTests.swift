import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite struct EntryWindowTests {
    private static let timeout = Duration.seconds(12)

    /// Sends a long backlog through the window to servers that handle entries one at a time.
    ///
    /// - Parameter roundTrip: Returns the latency, without queueing, of the entry with the given number.
    /// - Returns: The longest latency and the servers' utilization, both in the second half of the run.
    private func run(serviceTime: Duration, roundTrip: (Int) -> Duration) -> (latency: Duration, utilization: Double) {
        var window = EntryWindow()
        var entries: [(sent: Duration, done: Duration)] = []
        var (now, serverFree, longest) = (Duration.zero, Duration.zero, Duration.zero)
        let count = 10_000
        for number in 0..<count {
            while window.hasRoom {
                window.begin(weight: 1)
                serverFree = max(serverFree, now) + serviceTime
                entries.append((now, serverFree + roundTrip(entries.count)))
            }
            now = entries[number].done
            let latency = now - entries[number].sent
            if number >= count / 2 { longest = max(longest, latency) }
            window.end(
                weight: 1, hasBacklog: true, .init(now: .origin, writeLatency: latency, sessionTimeout: Self.timeout))
        }
        return (longest, serviceTime * (count / 2) / (now - entries[count / 2].done))
    }

    @Test(arguments: [Duration.microseconds(100), .milliseconds(2), .milliseconds(20)])
    func serversStayBusyWithoutDelayingHeartbeats(serviceTime: Duration) {
        let result = run(serviceTime: serviceTime) { _ in .milliseconds(20) }
        #expect(result.utilization > 0.95)
        #expect(result.latency < Self.timeout / 16)
    }

    @Test func windowRecoversWhenTheServersBecomeSlowerForOtherReasons() {
        let result = run(serviceTime: .milliseconds(2)) { $0 < 1_000 ? .milliseconds(1) : .milliseconds(500) }
        #expect(result.utilization > 0.9)
        #expect(result.latency < Self.timeout / 10)
    }

    @Test func windowReturnsToItsInitialSizeAfterABurst() {
        var window = EntryWindow()
        for hasBacklog in Array(repeating: true, count: 1_000) + [false] {
            #expect(window.size >= EntryWindow.initialSize && window.size <= EntryWindow.maximumSize)
            window.begin(weight: 1)
            window.end(
                weight: 1, hasBacklog: hasBacklog,
                .init(now: .origin, writeLatency: .milliseconds(1), sessionTimeout: Self.timeout))
        }
        #expect(window.size == EntryWindow.initialSize)
    }
}
