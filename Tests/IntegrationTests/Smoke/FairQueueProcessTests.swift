import FoundationEssentials
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// Runs `fair-queue` as a user would, as a process that starts its own child processes.
@Suite struct FairQueueProcessTests {
    private struct Line: Decodable {
        var event: String
        var worker: Int?
        var node: String?
        var token: Int64?
        var ahead: Int?
        var waitMs: Double?
        var acquisitions: Int?
        var fifoViolations: Int?
        var overlaps: Int?
        var tokensRising: Bool?
        var crashes: Int?
        var recoveryMs: Double?
        var recoveryBoundMs: Double?
        var marginMs: Double?
        var timeMs: Double?
        var cancelled: Int?
        var lost: Int?
    }

    private func lines(_ output: String) throws -> [Line] {
        try output.split(separator: "\n").map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)) }
    }

    /// Returns the summary, and expects it to report no safety violation.
    private func safeSummary(of lines: [Line]) throws -> Line {
        let summary = try #require(lines.last { $0.event == "summary" }, .timing("the demonstration ended early"))
        #expect(summary.fifoViolations == 0)
        #expect(summary.overlaps == 0)
        #expect(summary.tokensRising == true)
        return summary
    }

    @Test(.startsServers) func twelveWorkersTakeTurnsOnExistingServer() async throws {
        let server = try await SharedServer.server.value
        let (status, output, error) = try await BuiltProgram("fair-queue").run([
            "--servers", server.connectString, "--workers", "12", "--rounds", "5", "--hold", "5ms", "--json",
        ])
        #expect(status == .exited(0), "\(error)")
        let lines = try lines(output)
        // Verify the result independently, using only the events.
        let acquired = lines.filter { $0.event == "acquired" }
        let tokens = acquired.compactMap(\.token)
        #expect(tokens.count == 60)
        #expect(zip(tokens, tokens.dropFirst()).allSatisfy { $0 < $1 })
        #expect(Set(acquired.compactMap(\.worker)).count == 12)
        #expect(lines.count { $0.event == "queued" } == 60)
        #expect(lines.count { $0.event == "released" } == 60)
        #expect(lines.contains { $0.event == "queued" && ($0.ahead ?? 0) > 0 })
        #expect(lines.allSatisfy { $0.event == "summary" || ($0.node?.contains("-lock-") ?? false) })
        #expect(lines.last?.event == "summary")
        #expect(try safeSummary(of: lines).acquisitions == 60)
    }

    @Test(.exclusive, .toleratesSchedulingDelay(upTo: .milliseconds(200)), arguments: [false, true])
    func queueResumesAfterHolderIsKilled(usesSessionFile: Bool)
        async throws
    {
        let (status, output, error) = try await BuiltProgram("fair-queue").run(
            [
                "--crash", "--hold", "20ms", "--json",
            ] + (usesSessionFile ? ["--session-file"] : []))
        #expect(status == .exited(0), .timing("\(error)"))
        let summary = try safeSummary(of: lines(output))
        #expect(summary.crashes == 1, .timing)
        let (recovery, bound) = (
            try #require(summary.recoveryMs, .timing), try #require(summary.recoveryBoundMs, .timing)
        )
        print("the next worker acquired the lock \(recovery) ms after the kill, limit \(bound) ms")
        #expect(recovery <= (usesSessionFile ? bound / 3 : bound), .timing)
    }

    @Test(.startsServers, .toleratesSchedulingDelay(upTo: .milliseconds(200)))
    func partitionedHolderStopsBeforeItsZnodeIsDeleted()
        async throws
    {
        let (status, output, error) = try await BuiltProgram("fair-queue").run([
            "--partition", "--json", "--session-timeout", "5s",
        ])
        #expect(status == .exited(0), .timing("\(output.suffix(2000)) \(error)"))
        let lines = try lines(output)
        let summary = try safeSummary(of: lines)
        let cancelled = try #require(lines.first { $0.event == "cancelled" }, .timing)
        #expect(lines.count { $0.event == "cancelled" } == 1, .timing)
        let margin = try #require(cancelled.marginMs, .timing)
        print("the holder stopped \(margin) ms before the leader deleted its node")
        #expect(margin > 0, .timing)
        // The partition comes first, then the holder stops, and only then does the next worker acquire the lock.
        let stopped = try #require(cancelled.timeMs)
        let cut = try #require(lines.first { $0.event == "followerCutOff" }?.timeMs)
        #expect(cut < stopped, .timing)
        let next = try #require(
            lines.first { $0.event == "acquired" && ($0.token ?? 0) > (cancelled.token ?? .max) }, .timing)
        #expect(try #require(next.timeMs, .timing) > stopped, .timing)
        #expect(next.worker != cancelled.worker, .timing)
        // The worker takes its remaining turns after the partition heals.
        #expect(lines.contains { $0.event == "partitionHealed" }, .timing)
        #expect(lines.count { $0.event == "acquired" && $0.worker == cancelled.worker } == 3, .timing)
        #expect(lines.count { $0.event == "released" } == 17, .timing)
        #expect(summary.acquisitions == 18, .timing)
        #expect(summary.cancelled == 1, .timing)
        #expect(summary.lost == 0, .timing)
    }

    @Test(.startsServers, arguments: [Signal.kill, .interrupt, .terminate])
    func signalLeavesNoProcessesOrFilesBehind(signal: Signal) async throws {
        let program = try BuiltProgram("fair-queue")
        // A unique TMPDIR identifies every child process, because it appears in their environments and command lines.
        let directory =
            FileManager.default.temporaryDirectory.path + "/fair-queue-test-\(UInt64.random(in: 0 ... .max))"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: false)
        let result = try await Subprocess.run(
            .name("env"),
            arguments: Arguments(["TMPDIR=\(directory)", program.path, "--crash", "--workers", "3", "--rounds", "1000"]
            ),
            input: .none, output: .sequence, error: .discarded
        ) { execution in
            var hasBegun = false
            for try await line in execution.standardOutput.strings() where !hasBegun && line.contains("acquired") {
                hasBegun = true
                #expect(!TestServerLeftovers.processes(mentioning: directory).isEmpty)
                try execution.send(signal: signal)
            }
            return hasBegun
        }
        #expect(result.closureResult)
        // The guardian cleans up asynchronously after its owner dies, so poll for a while.
        let deadline = ContinuousClock.now + .seconds(10)
        var left = ["?"]
        while ContinuousClock.now < deadline, !left.isEmpty {
            left = TestServerLeftovers.processes(mentioning: directory).map { "process \($0)" }
            left += try FileManager.default.contentsOfDirectory(atPath: directory)
            left += TestServerLeftovers.processes(mentioning: program.path).filter { isOrphan($0) }.map {
                "worker \($0)"
            }
            if !left.isEmpty { try await Task.sleep(for: .milliseconds(20)) }
        }
        #expect(left == [])
        try FileManager.default.removeItem(atPath: directory)
    }

    /// Returns whether the process has been reparented to init.
    private func isOrphan(_ pid: Int32) -> Bool {
        guard let status = try? String(contentsOfFile: "/proc/\(pid)/status", encoding: .utf8) else { return false }
        return status.contains("\nPPid:\t1\n")
    }
}
