import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperProcessControl

/// Runs shards and batch claims in processes that are killed, paused and partitioned. See `SharedWork` in the test worker.
@Suite(.exclusive, .serialized) struct KilledSharersTests {
    private enum Fault: CaseIterable { case kill, pause, partition }

    private static let count = 24
    private let file = "/tmp/sharers-\(getpid())-\(ThisProcess.bootTime)"

    @Test(.enabled(if: !Sanitizer.isOn, "a sanitizer makes the processes too slow for their session timeout"))
    func noShardOrItemHasTwoOwners() async throws {
        defer { unlink(file) }
        try await TestServer.with { server in
            try await ZooKeeperClient.with(.quiet(server.connectString)) { observer in
                try await withWorker(server.connectString) { _ in
                    try await withWorker(server.connectString) { _ in
                        for fault in Fault.allCases + Fault.allCases { try await inject(fault, server, observer) }
                        try await waitForShares([12, 12], observer)
                    }
                }
            }
        }
        var checker = HistoryChecker()
        checker.rules = [.overlap, .tokenOrder]
        let verdicts = try histories().mapValues(checker.verdict)
        #expect(verdicts.count == 2 * Self.count)
        for (resource, verdict) in verdicts { #expect(verdict.violations == [], "\(resource)") }
        print("\(verdicts.values.reduce(0) { $0 + $1.grants }) grants of shards and items")
    }

    /// Adds a third process, and lets it fail for longer than its session timeout.
    private func inject(_ fault: Fault, _ server: TestServer, _ observer: ZooKeeperClient) async throws {
        try await FaultProxy.with(to: server) { proxy in
            try await withWorker(proxy.connectString) { pid in
                try await waitForShares([8, 8, 8], observer)
                switch fault {
                case .kill: kill(pid, SIGKILL)
                case .pause: kill(pid, SIGSTOP)
                case .partition: await proxy.freeze()
                }
                try await waitForShares([12, 12], observer)
                guard fault != .kill else { return }
                kill(pid, SIGCONT)
                await proxy.thaw()
                try await waitForShares([8, 8, 8], observer)
            }
        }
        try await waitForShares([12, 12], observer)
    }

    private func withWorker(_ servers: String, _ body: (pid_t) async throws -> Void) async throws {
        let arguments = [try BuiltProgram("test-worker").path, "share", servers, file, "2000", "\(Self.count)"]
        _ = try await Subprocess.run(
            .name("env"), arguments: Arguments(arguments), input: .none, output: .discarded,
            error: .currentStandardError
        ) { execution in
            defer { kill(execution.processIdentifier.value, SIGKILL) }
            try await body(execution.processIdentifier.value)
        }
    }

    private func waitForShares(_ shares: [Int], _ observer: ZooKeeperClient) async throws {
        try await waitUntil(within: .seconds(120), every: .milliseconds(100)) {
            var counts: [Int64: Int] = [:]
            for shard in 0..<Self.count {
                guard let leader = try await observer.election("/shards/\(shard)").leader() else { return false }
                counts[leader.session, default: 0] += 1
            }
            return Array(counts.values) == shares
        }
    }

    private func histories() throws -> [Substring: LockHistory] {
        var histories: [Substring: LockHistory] = [:]
        for line in String(decoding: try Data(contentsOf: URL(filePath: file)), as: UTF8.self).split(separator: "\n") {
            let fields = line.split(separator: " ")
            let numbers = fields.compactMap { Int64($0) }
            try #require(numbers.count == 4, "\(line)")
            let contender = LockHistory.Contender("\(numbers[0]) \(numbers[1])")
            let instants = numbers[2...].map { ContinuousClock().systemEpoch + .nanoseconds($0) }
            let kind: LockHistory.Kind =
                switch fields[0] {
                case "granted": .granted(contender, token: FencingToken(rawValue: numbers[1]), validUntil: instants[1])
                case "renewed": .renewed(contender, validUntil: instants[1])
                default: .released(contender)
                }
            histories[fields[1], default: LockHistory()].add(kind, at: instants[0])
        }
        return histories
    }
}
