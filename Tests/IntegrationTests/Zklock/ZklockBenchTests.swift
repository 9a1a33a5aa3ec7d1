import FoundationEssentials
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// `zklock bench`.
@Suite(.startsServers) struct ZklockBenchTests {
    private struct Line: Decodable {
        var event: String
        var perSecond: Int
        var p50Ms: Double?
        var sessionTimeoutMs: Double?
        var clients: Int?
        var grantsPerSecond: Int?
        var newKeysPerSecond: Int?
        var contendedKeysPerSecond: Int?
    }

    @Test func benchReportsLatenciesAndDeletesItsZnodes() async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await Zklock(configuration).run(["bench", "--duration", "200ms", "--sessions", "3"])
            #expect(ended.status == 0, "\(ended.error)")
            #expect(ended.output.contains("write a znode: p50 "), "\(ended.output)")
            #expect(ended.output.contains("acquire and release a free lock: p50 "), "\(ended.output)")
            #expect(ended.output.contains(" writes, expected 2"), "\(ended.output)")
            #expect(ended.output.contains("handover, 3 sessions: p50 "), "\(ended.output)")
            #expect(!ended.output.contains("concurrent"), "the load test must run only with --capacity")
            let left = try await ZooKeeperClient.with(configuration) { try await $0.children(.root) }
            #expect(left == [])
        }
    }

    @Test func capacityIsReportedAsAClientCount() async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await Zklock(configuration)
                .run(["bench", "--duration", "500ms", "--capacity", "--json", "--session-timeout", "7700ms"])
            #expect(ended.status == 0, "\(ended.error)")
            let lines = try ended.output.split(separator: "\n").map {
                try JSONDecoder().decode(Line.self, from: Data($0.utf8))
            }
            try #require(lines.map(\.event) == ["write", "freeLock", "handOver", "reads", "writes"])
            #expect(lines.prefix(3).allSatisfy { $0.p50Ms ?? 0 > 0 })
            // With this session timeout, each client sends one request per second.
            for line in lines.suffix(2) {
                #expect(line.sessionTimeoutMs == 7700 && line.perSecond > 0 && line.clients == line.perSecond)
            }
            #expect(lines[4].grantsPerSecond == lines[4].perSecond / 2)
            #expect(lines[4].newKeysPerSecond == lines[4].perSecond / 3)
            #expect(lines[4].contendedKeysPerSecond == lines[4].perSecond / 4)
            let left = try await ZooKeeperClient.with(configuration) { try await $0.children(.root) }
            #expect(left == [])
        }
    }

    @Test func benchShowsProgressAndCleansUpAfterCtrlC() async throws {
        try await SharedServer.withRoot { configuration in
            try await PseudoTerminal.with(Zklock(configuration)) { terminal in
                terminal.enter("\"$ZKLOCK\" bench --duration 10m")
                try await terminal.waitForOutput("zklock: write a znode: 0 %")
                terminal.type("\u{3}")
                terminal.enter("echo status $?.")
                try await terminal.waitForOutput("status 130.")
            }
            let left = try await ZooKeeperClient.with(configuration) { try await $0.children(.root) }
            #expect(left == [])
        }
    }
}
