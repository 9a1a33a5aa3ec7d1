#if MetricsSupport
import CoreMetrics
import MetricsTestKit
import TestSupport
import Testing
import ZooKeeperTestKit
import ZooKeeper
import ZooKeeperLocks

/// A resize deletes its own znodes, which must not look like a broken lock in the log or the metrics.
@Suite(.lightweight) struct ResizeReportTests {
    enum Obstacle: CaseIterable { case permit, stripe, pathOfStripes }

    private let ensemble = InterceptedEnsemble()
    private let metrics = TestMetrics()
    private let lines = Recorder<String>()
    private let path = NodePath.root.appending(unchecked: "resized")

    private func acquire(_ obstacle: Obstacle, _ client: ZooKeeperClient) async throws -> Lease {
        switch obstacle {
        case .permit: return try await client.semaphore(path, permits: 2).acquire()
        case .stripe: return try await client.stripedLock(path, stripes: 2).acquire(["key"])
        case .pathOfStripes:
            try await client.changeStripes(of: path, to: 2)
            return try await client.lock(path).acquire()
        }
    }

    /// Starts a resize behind a holder, and calls `body` while the resize's transaction is held back.
    private func resize(
        behind obstacle: Obstacle,
        _ body: (_ queue: NodePath, _ other: ZooKeeperClient) async throws -> Void
    ) async throws {
        try await ensemble.with { other, _ in
            let holder = try await acquire(obstacle, other)
            try await withMetricsFactory(metrics) {
                try await ensemble.with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client, requests in
                    requests.setRule { deletesPath($0) ? .pause : .forward }
                    let change = Task {
                        guard obstacle == .permit else { return try await client.changeStripes(of: path, to: 3) }
                        try await client.changePermits(of: path, to: 3)
                    }
                    try await waitForChildren(of: holder.path, other, count: 2)
                    // These round trips let the resize list the queue and set its watches.
                    for _ in 0..<5 { try await client.sync() }
                    await holder.release()
                    try await waitUntil { !requests.held.isEmpty }
                    try await body(holder.path, other)
                    requests.resume()
                    try await change.value
                }
            }
        }
    }

    private func deletesPath(_ request: Request) -> Bool {
        request.operations.contains { operation in
            if case .delete(path, _) = operation { true } else { false }
        }
    }

    private func expectReportedLosses(_ count: Int) async throws {
        await flushLog()
        #expect(lines.all.count { $0.contains("broke the lock") } == count, "\(lines.all)")
        #expect(try metrics.expectCounter("zookeeper.lock.lost").totalValue == Int64(count))
        #expect(try metrics.expectMeter("zookeeper.lock.held").lastValue == 0)
    }

    @Test(arguments: Obstacle.allCases) func resizeThatHadToWaitReportsNoLoss(obstacle: Obstacle) async throws {
        try await resize(behind: obstacle) { _, _ in }
        try await expectReportedLosses(0)
    }

    @Test(arguments: Obstacle.allCases) func resizeWhoseLockIsBrokenReportsTheLoss(obstacle: Obstacle) async throws {
        let error = await #expect(throws: LockError.self) {
            try await resize(behind: obstacle) { queue, other in
                let holder = try #require(try await other.queue(of: queue).holder)
                try await other.delete(holder.node)
            }
        }
        #expect(error?.category == .lost)
        try await expectReportedLosses(1)
    }
}
#endif
