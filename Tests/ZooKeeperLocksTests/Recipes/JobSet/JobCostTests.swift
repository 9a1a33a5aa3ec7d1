import Foundation
import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

#if MetricsSupport
import CoreMetrics
import MetricsTestKit
#endif

@Suite(.lightweight) struct JobCostTests {
    /// This is the worst case. Each body lasts until its instance watches its own znode and watches for a stop, and both
    /// instances request the lock at the same moment. A short run saves those two watches.
    @Test(arguments: [(JobHost.alone, 1, 9), (.set, 1, 9), (.alone, 2, 17), (.set, 2, 16)])
    func runTakesFewRequests(host: JobHost, instances: Int, limit: Int) async throws {
        let (ensemble, clock) = (InterceptedEnsemble(), ManualJobClock(now: january(5, 0, 30)))
        let (requests, stopWatches) = (Recorder<String>(), Recorder<NodePath>())
        let bodies = TestSupport.Counter()
        try await ensemble.with { first, firstInterceptor in
            try await ensemble.with { second, secondInterceptor in
                for interceptor in [firstInterceptor, secondInterceptor] {
                    interceptor.setRule { request in
                        // Heartbeats depend on the time, and not on the runs.
                        if "\(request)".contains("nightly") { requests.append(String("\(request)".prefix(70))) }
                        if case .get(let path, _?) = request, path.name == JobHistory.nodeName {
                            stopWatches.append(path)
                        }
                        return .forward
                    }
                }
                let tasks = try [first, second].prefix(instances).map { client in
                    let job = try client.schedule("/jobs/nightly", every: .seconds(3600), options: .init(clock: clock))
                    return Task {
                        try await host.run(job) { _ in
                            // The watch can be older than the body's first step.
                            bodies.add()
                            try await waitUntil { stopWatches.all.count >= bodies.value }
                        }
                    }
                }
                // Every call of `advance` also makes the instances read the job once.
                try await clock.advance(to: january(5, 2, 30), instances: instances)
                let earlier = requests.all.count + instances
                try await clock.advance(to: january(5, 7, 30), instances: instances)
                #expect(requests.all.count - earlier <= 5 * limit, "\(requests.all.suffix(24))")
                #expect(stopWatches.all.count == 7)
                for task in tasks { task.cancel() }
                for task in tasks { try await task.value }
            }
        }
    }

    #if MetricsSupport
    @Test func seriesOfASetCountItsJobsAndDoNotNameThem() async throws {
        let (fleet, metrics) = (JobSetFleet(), TestMetrics())
        func gauges() throws -> [Double?] {
            try ["jobs", "running", "waiting", "failed", "paused"].map {
                try metrics.expectGauge("zookeeper.job_set.\($0)", [("path", "/reports")]).lastValue
            }
        }
        try await withMetricsFactory(metrics) {
            let minutes = ["failing": 40, "long": 41, "paused": 42, "waiting": 43, "also waiting": 44]
            let instance = try await fleet.start(
                minutes.mapValues(JobSetFleet.hourly(at:)), limit: 1, .init(maximumAttempts: 1)
            ) { run in
                if run.key == "failing" { throw JobFixture.Failure() }
                try await fleet.clock.sleep(until: january(5, 1))
            }
            try await fleet.clock.advance(to: fleet.clock.now)
            try await instance.set.client.jobControl("/reports/paused").pause(reason: "")
            try await fleet.clock.advance(to: january(5, 0, 50))
            #expect(try gauges() == [5, 1, 2, 1, 1])
            try instance.set.setSchedules([:])
            try await fleet.clock.advance(to: january(5, 1))
            #expect(try gauges() == [0, 0, 0, 0, 0])
            try await instance.stop()
        }
        let dimensions =
            metrics.counters.flatMap(\.dimensions) + metrics.recorders.flatMap(\.dimensions)
            + metrics.meters.flatMap(\.dimensions)
        #expect(Set(dimensions.filter { $0.0 == "path" }.map(\.1)) == ["/reports"])
    }
    #endif
}
