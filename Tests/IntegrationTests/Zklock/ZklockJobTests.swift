import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// `zklock job`, and how `--once-per` skips a period.
@Suite(.startsServers) struct ZklockJobTests {
    private struct Failure: Error {}

    /// A period that starts at the Unix epoch and cannot end during a test.
    private static let once = ["run", "--once-per", "36500d"]
    private static let command = ["/x", "--", "echo", "ran"]

    /// Starts an instance of a nightly job whose first `failures` runs fail, and lets it make its first attempt.
    private func startInstance(_ client: ZooKeeperClient, failures: Int) async throws -> Task<Void, any Error> {
        let (clock, runs) = (ManualJobClock(now: Date(timeIntervalSince1970: 7200)), Counter())
        let job = try client.schedule(
            "/x", on: .daily(hour: 2, in: .gmt), options: .init(maximumAttempts: 1, clock: clock))
        let instance = Task { try await job.run { _, _ in if runs.add() <= failures { throw Failure() } } }
        try await clock.advance(to: clock.now)
        return instance
    }

    @Test func jobThatWaitsForItsJitterIsNotShownAsLate() async throws {
        try await withZklock { zklock, client in
            var options = ScheduledJob.Options()
            options.maximumJitter = .seconds(1000 * 86_400)
            let start = Date() - 60
            let job = try client.schedule("/x", on: .dates { _ in [start] }, options: options)
            let instance = Task { try await job.run { _, _ in } }
            defer { instance.cancel() }
            try await waitUntil { try await client.jobControl("/x").status()?.schedule != nil }
            try await zklock.check("job show /x", prints: "of jitter, in ")
            try await zklock.check("job show --json /x", prints: #""nextJitterMs":"#)
        }
    }

    @Test func failedPeriodIsRunAgainAndShown() async throws {
        try await withZklock { zklock, client in
            let instance = try await startInstance(client, failures: 2)
            let run = ["job", "run", "--wait", "--timeout", "10m", "--by", "a\u{1b}b", "/x"]
            let failed = try await zklock.run(run)
            #expect(failed.status == 1 && failed.error.contains("1970-01-01T02:00:00Z failed"), "\(failed.error)")
            let repeated = try await zklock.run(run)
            #expect(repeated.status == 0 && repeated.error.contains("succeeded"), "\(repeated.error)")
            instance.cancel()
            try await instance.value

            let page = try await zklock.run(["job", "show", "/x"]).output
            for text in ["daily at 02:00 in GMT", "1970-01-02T02:00:00Z", "manual (a?b)", "Failure()"] {
                #expect(page.contains(text), "\(page)")
            }
            struct Status: Decodable {
                struct Run: Decodable {
                    var outcome: String
                    var manual: Bool
                }
                var nextScheduledMs: Int
                var runs: [Run]
            }
            let json = try await zklock.run(["job", "show", "--json", "/x"]).output
            let status = try JSONDecoder().decode(Status.self, from: Data(json.utf8))
            #expect(status.nextScheduledMs == 93_600_000 && status.runs.map(\.manual) == [true, true, false])
            #expect(status.runs.map(\.outcome) == ["succeeded", "failed", "failed"])

            let ignored = try await zklock.run(["job", "run", "--timeout", "50ms", "/x"])
            #expect(ignored.status == 124 && ignored.error.contains("was withdrawn"), "\(ignored.error)")
            #expect(try await zklock.run(["job", "remove", "/x"]).status == 0)
            let missing = try await zklock.run(["job", "show", "/x"])
            #expect(missing.status == 125 && missing.error.contains("no scheduled job"), "\(missing.error)")
        }
    }

    @Test func oncePerRunsTheCommandIfAnApplicationFailedInItsPeriod() async throws {
        try await withZklock { zklock, client in
            let instance = try await startInstance(client, failures: 1)
            instance.cancel()
            try await instance.value
            #expect(try await zklock.run(Self.once + Self.command).output == "ran\n")
            let skipped = try await zklock.run(Self.once + ["--skip-exit-code", "75"] + Self.command)
            #expect(skipped.status == 75 && skipped.output == "" && skipped.error == "", "\(skipped.error)")
        }
    }

    @Test func oncePerReportsAPauseAndALaterPeriod() async throws {
        try await withZklock { zklock, client in
            _ = try await zklock.run(Self.once + ["/x", "--", "false"])
            #expect(try await zklock.run(["job", "pause", "--reason", "migration", "/x"]).status == 0)
            let paused = try await zklock.run(Self.once + Self.command)
            #expect(
                paused.status == 122 && paused.output == "" && paused.error.contains("migration"), "\(paused.error)")
            #expect(try await zklock.run(["ls", "/x"]).error.contains("migration"))
            let request = try await zklock.run(["job", "run", "/x"])
            #expect(request.status == 125 && request.error.contains("run that command line"), "\(request.error)")
            #expect(try await zklock.run(["job", "resume", "/x"]).status == 0)

            let clock = ManualJobClock(now: Date(timeIntervalSince1970: 4_000_000_000))
            try await client.schedule("/x", on: .dates { _ in [clock.now] }, options: .init(clock: clock)).run { _, _ in
            }
            let overtaken = try await zklock.run(Self.once + Self.command)
            #expect(overtaken.status == 122 && overtaken.output == "" && overtaken.error != "", "\(overtaken.error)")
        }
    }

    @Test func waiterKeepsThePeriodInWhichItWasInvoked() async throws {
        try await withZklock { zklock, client in
            let gate = try await client.lock("/x").acquire()
            async let waiter = zklock.run(["run", "--once-per", "1s", "/x", "--", "printenv", "ZKLOCK_PERIOD_START"])
            _ = try await Zklock.queue(client) { $0.entries.count == 2 }
            let invoked = Int(Date().timeIntervalSince1970)
            // Only the passing of time starts the next period.
            try await Task.sleep(for: .seconds(1))
            await gate.release()
            let ended = try await waiter
            #expect(try #require(Int(ended.output.dropLast()), "\(ended.error)") <= invoked)
        }
    }

    @Test func calendarPeriodStartsAtLocalMidnightAndKeepsTheCommandsZone() async throws {
        try await withZklock { zklock, _ in
            let script = """
                TZ=UTC "$ZKLOCK" run --once-per month --time-zone Asia/Kathmandu /x -- \\
                    sh -c 'echo $TZ; TZ=Asia/Kathmandu date -d @$ZKLOCK_PERIOD_START "+%d %T"'
                """
            let ended = try await Shell.run("sh", script, zklock)
            #expect(ended.output == "UTC\n01 00:00:00\n", "\(ended.error)")
        }
    }
}
