import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Runs each candidate in its own process and repeatedly kills the leader with SIGKILL. `ELECTION_KILLS` sets the
/// number of kills.
///
/// Each leader appends its token to a shared file every few milliseconds. The line order gives the order of events
/// without relying on any clock, so two simultaneous leaders would show up as alternating tokens.
@Suite(.startsServers) struct ElectionKillTests {
    private static let kills = getenv("ELECTION_KILLS").flatMap { Int(String(cString: $0)) } ?? 4
    private static let sessionTimeout = Duration.seconds(6)
    private static let tick = Duration.milliseconds(500)

    @Test(.enabled(if: !Sanitizer.isOn, "a sanitizer delays every thread"))
    func leadersNeverOverlapWhenRepeatedlyKilled() async throws {
        var settings = TestServer.Configuration()
        settings.tickTime = Self.tick
        try await TestServer.with(settings) { server in
            try await withDirectory { directory in
                let file = "\(directory)/terms"
                let program = try BuiltProgram("leader-election")
                func candidate() -> Task<Void, any Error> {
                    Task { try await Self.candidate(program, server.connectString, file) }
                }
                var candidates = (0..<3).map { _ in candidate() }
                try await ZooKeeperClient.with(.quiet(server.connectString)) { client in
                    try await kill(client.election("/election"), file) { candidates.append(candidate()) }
                }
                for candidate in candidates { try await candidate.value }
            }
        }
    }

    /// One line of the file, which shows that a process was the leader at that point.
    private struct LeaderRecord: Hashable {
        var token: Int64
        var pid: pid_t
    }

    private func kill(_ election: LeaderElection, _ file: String, replace: () -> Void) async throws {
        var killed: Set<pid_t> = []
        var gaps: [Duration] = []
        var leader = try await self.leader(in: file, after: 0)
        for _ in 0..<Self.kills {
            _ = try await liveCandidates(election, but: killed)
            // On a busy machine, the leader may have changed in the meantime.
            repeat {
                try await Task.sleep(for: .milliseconds(10))
                leader = try await self.leader(in: file, after: 0)
            } while try records(in: file).count(where: { $0 == leader }) < 50
            // The leader that the election reports must be the process that is acting as leader.
            let reported = try #require(try await election.leader())
            #expect(reported.fencingToken.rawValue == leader.token)
            #expect(reported.owner?.pid == leader.pid)
            #expect(reported.data == Array("\(leader.pid)".utf8))
            let start = ContinuousClock.now
            try #require(Glibc.kill(leader.pid, SIGKILL) == 0)
            killed.insert(leader.pid)
            replace()
            leader = try await self.leader(in: file, after: leader.token)
            gaps.append(.now - start)
        }
        for pid in try await liveCandidates(election, but: killed) { _ = Glibc.kill(pid, SIGKILL) }

        let records = try self.records(in: file)
        let alternations = zip(records, records.dropFirst()).count { $0.token > $1.token }
        let leaders = Set(records)
        print(
            "\(Self.kills) leaders killed: failover took \(gaps.min() ?? .zero) to \(gaps.max() ?? .zero);",
            "\(leaders.count) leaders, \(records.count) records, \(alternations) of them out of order")
        #expect(alternations == 0)
        #expect(Set(leaders.map(\.token)).count == leaders.count)
        #expect(leaders.count > Self.kills)
        #expect(gaps.allSatisfy { $0 <= Self.sessionTimeout + Self.tick + .seconds(1) }, "\(gaps)")
    }

    /// Waits until three live candidates are queued and returns their process IDs.
    private func liveCandidates(_ election: LeaderElection, but killed: Set<pid_t>) async throws -> [pid_t] {
        for try await queue in election.client.queueChanges(of: election.path) {
            let liveCandidates = queue.entries.compactMap { $0.owner?.pid }.filter { !killed.contains($0) }
            if liveCandidates.count == 3 { return liveCandidates }
        }
        throw CancellationError()
    }

    /// Waits for a leader with a token greater than `token` to write to the file, and returns its latest record.
    private func leader(in file: String, after token: Int64) async throws -> LeaderRecord {
        while true {
            if let last = try records(in: file).last, last.token > token { return last }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    private func records(in file: String) throws -> [LeaderRecord] {
        guard let data = FileManager.default.contents(atPath: file) else { return [] }
        return String(decoding: data, as: UTF8.self).split(separator: "\n").compactMap { line in
            let fields = line.split(separator: " ")
            guard fields.count == 3, fields[1] == "leads", let token = Int64(fields[2]), let pid = pid_t(fields[0])
            else {
                return nil
            }
            return LeaderRecord(token: token, pid: pid)
        }
    }

    /// Runs a candidate process until it is killed.
    private static func candidate(_ program: BuiltProgram, _ servers: String, _ file: String) async throws {
        let result = try await Subprocess.run(
            .name("env"),
            arguments: [
                program.path, "--servers", servers, "--election", "/election", "--session-timeout",
                "\(sessionTimeout.components.seconds)s", "--every",
                "2ms",
                "--report", file,
            ],
            // Keep standard input open while this process runs, because the candidate exits when it closes.
            input: .inputWriter, output: .sequence, error: .currentStandardError
        ) { execution in
            for try await _ in execution.standardOutput.strings() {}
        }
        #expect(result.terminationStatus == .signaled(SIGKILL))
    }
}
