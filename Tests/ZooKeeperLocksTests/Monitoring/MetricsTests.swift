#if MetricsSupport
import CoreMetrics
import MetricsTestKit
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct MetricsTests {
    private func waits(_ metrics: TestMetrics, _ outcome: String) throws -> Int {
        try metrics.expectTimer("zookeeper.lock.wait", [("outcome", outcome)]).values.count
    }

    @Test func lockOperationsUpdateCountersGaugesAndTimers() async throws {
        let metrics = TestMetrics()
        try await withMetricsFactory(metrics) {
            let ensemble = MemoryEnsemble()
            let client = try await ensemble.connect()
            #expect(try metrics.expectMeter("zookeeper.clients.connected").lastValue == 1)
            let lock = try client.lock("/lock")
            let lease = try await lock.acquire()
            #expect(try waits(metrics, "acquired") == 1)
            #expect(try metrics.expectMeter("zookeeper.lock.held").lastValue == 1)
            #expect(try metrics.expectCounter("zookeeper.lock.handovers").totalValue == 0)

            await #expect(throws: LockError.self) { _ = try await lock.acquire(timeout: .milliseconds(1)) }
            #expect(try waits(metrics, "timed_out") == 1)
            let waiter = Task { try await lock.acquire() }
            try await waitForChildren(of: lock.path, client, count: 2)
            #expect(try metrics.expectMeter("zookeeper.lock.waiting").lastValue == 1)
            waiter.cancel()
            await #expect(throws: LockError.self) { _ = try await waiter.value }
            #expect(try waits(metrics, "cancelled") == 1)

            let isQueued = Promise<Void>()
            let next = Task { try await lock.acquire(onPosition: { _ in isQueued.resolve(()) }) }
            _ = await isQueued.valueUnlessCancelled()
            await lease.release()
            let second = try await next.value
            #expect(try metrics.expectCounter("zookeeper.lock.handovers").totalValue == 1)
            #expect(try metrics.expectTimer("zookeeper.lock.hold").values.count == 1)
            #expect(try metrics.expectMeter("zookeeper.lock.waiting").lastValue == 0)

            let batch = try await client.batchClaim("/rows").claim(["1"], upTo: 1)
            #expect(try metrics.expectMeter("zookeeper.lock.held").lastValue == 2)
            await client.close()
            #expect(second.isHeld == false && batch.isHeld == false)
            #expect(try metrics.expectCounter("zookeeper.lock.lost").totalValue == 2)
            await second.release()
            #expect(try metrics.expectTimer("zookeeper.lock.hold").values.count == 3)
            #expect(try metrics.expectMeter("zookeeper.lock.held").lastValue == 0)
            #expect(try metrics.expectMeter("zookeeper.clients.connected").lastValue == 0)
            #expect(try metrics.expectTimer("zookeeper.request.duration", [("kind", "write")]).values.count > 3)
        }
    }

    /// A backend that uses the default meters of swift-metrics, which report their totals to recorders.
    private struct BackendWithoutMeters: MetricsFactory {
        let metrics: TestMetrics

        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
            metrics.makeCounter(label: label, dimensions: dimensions)
        }

        func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
            metrics.makeRecorder(label: label, dimensions: dimensions, aggregate: aggregate)
        }

        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
            metrics.makeTimer(label: label, dimensions: dimensions)
        }

        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyRecorder(_ handler: any RecorderHandler) {}
        func destroyTimer(_ handler: any TimerHandler) {}
    }

    @Test func gaugesAddUpTheClientsOfEachBackend() async throws {
        let ensemble = MemoryEnsemble()
        let (shared, separate) = (TestMetrics(), TestMetrics())
        var leases: [Lease] = []
        var clients: [ZooKeeperClient] = []
        for metrics in [shared, separate, shared] {
            let client = try await withMetricsFactory(BackendWithoutMeters(metrics: metrics)) {
                try await ensemble.connect()
            }
            // The lock is created outside the scope of the factory.
            leases.append(try await client.lock("/lock-\(clients.count)").acquire())
            clients.append(client)
        }
        func gauges(_ metrics: TestMetrics) throws -> [Double?] {
            try ["zookeeper.clients.connected", "zookeeper.lock.held"].map {
                try metrics.expectRecorder($0).lastValue
            }
        }
        #expect(try gauges(shared) == [2, 2])
        #expect(try gauges(separate) == [1, 1])
        await leases[2].release()
        await clients[2].close()
        #expect(try gauges(shared) == [1, 1])
        #expect(try waits(separate, "acquired") == 1)
        for lease in leases { await lease.release() }
    }

    @Test func waitEndedByAShutdownIsCountedAsCancelled() async throws {
        let metrics = TestMetrics()
        try await withMetricsFactory(metrics) {
            let client = try await MemoryEnsemble().connect()
            let lock = try client.lock("/lock")
            let lease = try await lock.acquire()
            let waiter = Task { try await lock.acquire() }
            try await waitForChildren(of: lock.path, client, count: 2)
            async let end: Void = client.shutDown()
            await #expect(throws: LockError.self) { _ = try await waiter.value }
            #expect(try waits(metrics, "cancelled") == 1)
            await lease.release()
            await end
        }
    }

    @Test func eachTurnIsCountedAsAnAcquireAndAHold() async throws {
        let metrics = TestMetrics()
        try await withMetricsFactory(metrics) {
            try await MemoryEnsemble().with { client in
                var options = DistributedLock.Options()
                options.fairness = .perProcess(maxConsecutive: 100)
                let lock = try client.lock("/lock", options: options)
                try await withThrowingTaskGroup { group in
                    for _ in 0..<10 { group.addTask { try await lock.withLock { _ in await Task.yield() } } }
                    try await group.waitForAll()
                }
            }
        }
        #expect(try waits(metrics, "acquired") == 10)
        #expect(try metrics.expectTimer("zookeeper.lock.hold").values.count == 10)
        #expect(try metrics.expectMeter("zookeeper.lock.held").lastValue == 0)
    }
}
#endif
