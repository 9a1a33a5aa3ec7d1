#if MetricsSupport
import CoreMetrics
import Foundation
import MetricsTestKit
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct JobMetricsTests {
    private let job = JobFixture(at: january(5, 1))
    private let metrics = TestMetrics()

    private var gauges: [Double?] {
        ["last_success", "last_start", "last_failed"].map {
            (try? metrics.expectGauge("zookeeper.job.\($0)", [("path", job.path.string)])).map { $0.lastValue ?? 0 }
        }
    }

    private func time(_ day: Int) -> Double { january(day, 2).timeIntervalSince1970 }

    @Test func gaugesFollowAJobFromItsFirstDeploymentToItsRemoval() async throws {
        let work: @Sendable (Int) async throws -> Void = {
            if $0 == 3 { try await Task.sleep(for: .seconds(3600)) }
            if $0 > 1 { throw JobFixture.Failure() }
        }
        try await withMetricsFactory(metrics) {
            try await job.operate(.init(maximumAttempts: 1), work: work) { control in
                #expect(gauges == [nil, nil, 0])
                try await job.clock.advance(to: january(6, 3))
                let other = try await job.start(.init(maximumAttempts: 1))
                try await job.clock.advance(to: job.clock.now, instances: 2)
                try await other.stop()
                #expect(gauges == [time(5), time(6), 1])

                job.clock.now = january(7, 2)
                try await waitUntil { job.periods.all.count == 3 }
                try await control.stop(reason: "")
                try await job.clock.advance(to: job.clock.now)
                #expect(gauges == [time(5), time(7), 0])

                try await job.clock.advance(to: january(8, 3))
                #expect(gauges == [time(5), time(8), 1])
                try await control.remove()
                try await job.clock.advance(to: job.clock.now)
                #expect(gauges == [nil, nil, 0])
            }
        }
    }

    @Test func gaugesOutliveACancelledInstanceUntilTheJobIsRemoved() async throws {
        try await withMetricsFactory(metrics) {
            try await job.ensemble.with { client in
                let scheduled = try client.schedule(
                    job.path.string, on: JobFixture.nightly, options: .init(clock: job.clock))
                let instance = Task { try await scheduled.run { _, _ in } }
                try await job.clock.advance(to: job.clock.now)
                try await job.clock.advance(to: january(5, 3))
                instance.cancel()
                try await instance.value
                #expect(gauges == [time(5), time(5), 0])
                try await job.ensemble.with { try await $0.jobControl(job.path).remove() }
                try await waitUntil { gauges == [nil, nil, nil] }
            }
        }
    }
}
#endif
