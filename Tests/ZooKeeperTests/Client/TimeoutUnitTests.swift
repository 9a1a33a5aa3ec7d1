#if ConfigurationSupport
import Configuration
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@Suite(.lightweight) struct TimeoutUnitTests {
    private func read(_ variable: String, _ value: String) throws -> ZooKeeperClient.Configuration {
        let provider = EnvironmentVariablesProvider(environmentVariables: [variable: value])
        return try .init(servers: "memory:2181", config: ConfigReader(provider: provider))
    }

    private func warnings(_ configuration: ZooKeeperClient.Configuration) async throws -> [String] {
        let lines = Recorder<String>()
        try await MemoryEnsemble().connect(configuration.logging(to: lines)).close()
        await flushLog()
        return lines.all.filter { $0.hasPrefix("warning") && $0.contains("milliseconds") }
    }

    @Test(arguments: ["request", "connect"])
    func timeoutThatLooksLikeMillisecondsIsKeptWithWarning(name: String) async throws {
        let variable = "\(name.uppercased())_TIMEOUT"
        var configuration = try read(variable, "5000")
        #expect(max(configuration.requestTimeout, configuration.connectTimeout) == .seconds(5000))
        #expect(try await warnings(configuration).map { $0.contains("\(name).timeout is 5000") } == [true])
        #expect(try await warnings(read(variable, "600")) == [])
        #expect(try await warnings(read(variable, "20m")) == [])
        // A value that the application sets has an explicit unit.
        (configuration.requestTimeout, configuration.connectTimeout) = (.seconds(3600), .seconds(3600))
        #expect(try await warnings(configuration) == [])
    }
}
#endif
