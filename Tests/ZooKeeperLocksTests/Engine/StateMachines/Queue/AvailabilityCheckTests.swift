import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct AvailabilityCheckTests {
    private func results(_ findings: [AvailabilityCheck.Finding]) -> [AvailabilityCheck.Finding?] {
        var check = AvailabilityCheck(pendingCount: findings.count)
        return findings.map { check.record($0) }
    }

    private func busy(_ queue: Int) -> AvailabilityCheck.Finding { .busy(queue: queue, .init(count: 1, head: "")) }

    @Test func firstBusyQueueIsReportedOnceAllResponsesHaveArrived() {
        #expect(results([busy(1), busy(0), busy(2), .nothing]) == [nil, nil, nil, busy(0)])
    }

    @Test func busyListingDoesNotCountIfItMayBeStale() {
        #expect(results([.inconclusive, busy(0)]) == [nil, .inconclusive])
        #expect(results([busy(0), .inconclusive]) == [nil, .inconclusive])
    }

    @Test func busyQueuesExpireAndTheOldestAreForgottenFirst() {
        var (recent, now) = (RecentEvents<Int>(), Uptime.now)
        for queue in 0..<5000 { recent.insert(queue, until: now + .seconds(queue + 1)) }
        let known = (0..<5000).filter { recent.contains($0, at: now) }
        #expect(known.count <= 1024 && known.suffix(500).elementsEqual(4500..<5000))
        now = now + .seconds(5000)
        #expect(!recent.contains(4999, at: now))
    }
}
