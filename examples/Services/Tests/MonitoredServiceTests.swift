import Foundation
import NIOHTTP1
import Testing

@Suite(.hangLimit) struct MonitoredServiceTests {
    @Test func serviceReportsEveryLibraryMetricThatTheRulesAndTheDashboardUse() async throws {
        let used = try ["alerts.yml", "dashboard.json"].flatMap { file in
            try String(contentsOfFile: "\(Example.package)/../../zk-config/monitoring/\(file)", encoding: .utf8)
                .matches(of: #/\bzookeeper_[a-z_]+/#).map { String($0.output) }
        }
        try #require(!used.isEmpty)
        try await Example("monitored-service").serving(["--port", "0"]) { addresses in
            let api = ServiceAPI(address: addresses[0])
            try await eventually("the service is ready") { try await api.send(.GET, "/ready").status == 200 }
            // Some gauges have no value until the first period of 30 s.
            try await eventually("the job has run", within: .seconds(120)) {
                try await api.send(.GET, "/metrics").text.contains("zookeeper_job_last_duration{")
            }
            #expect(try await api.send(.POST, "/orders/1").status == 200)
            let text = try await api.send(.GET, "/metrics").text
            #expect(text.contains(#"zookeeper_recipe_calls{recipe="keyed_lock",name="orders",outcome="acquired"} 1"#))
            let reported = text.split(separator: "\n").map { String($0.prefix { $0 != "{" }) }
            #expect(Set(used).subtracting(reported) == [])
        }
    }
}
