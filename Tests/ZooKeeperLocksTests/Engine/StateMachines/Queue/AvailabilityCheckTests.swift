import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct AvailabilityCheckTests {
    private let busy: QueueListing = [Harness.other(1), Harness.other(2)]

    @Test(arguments: [ZooKeeperError.Code.nodeExists, .connectionLost], 0..<4)
    func firstBusyQueueIsReportedAfterAllResponsesUnlessItMayBeStale(code: ZooKeeperError.Code, barrierIndex: Int)
        throws
    {
        var check = AvailabilityCheck(paths: [.root, .root, .root], policy: .exclusive, acl: [], stripes: nil)
        var (history, queues) = (AvailabilityCheck.History(), [1, 0, 2])
        let actions = (0..<4).map {
            $0 == barrierIndex
                ? check.handle(.failure(RequestFailure(code)), of: .barrier, &history, until: .now)
                : check.handle(busy, ofQueue: queues.removeFirst(), history, at: .now)
        }
        let position = try #require(busy.end)
        #expect(actions == [nil, nil, nil, code == .nodeExists ? .reject(queue: 0, position) : .enter])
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
