import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper

/// `zklock job stop`, and `zklock run --period`.
@Suite(.startsServers) struct ZklockPeriodTests {
    /// The first period starts in 1970, and the current one lasts from 2019 to 2069.
    private static let once = ["run", "--once-per", "18000d"]
    private static let command = ["/x", "--", "printenv", "ZKLOCK_PERIOD_START"]

    @Test func stoppedCommandRunsAgainOnlyIfItsPeriodIsNamed() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let ended = try await zklock.run(Self.once + ["/x", "--", "sh", "-c", "echo ready; exec sleep 600"]) { _ in
                let stop = try await zklock.run(["job", "stop", "--timeout", "10m", "--reason", "bad\u{1b}input", "/x"])
                #expect(stop.status == 0 && stop.error.contains("was stopped by"), "\(stop.error)")
            }
            #expect(ended.status == 123 && ended.error.contains("bad?input"), "\(ended.error)")
            let skipped = try await zklock.run(Self.once + Self.command)
            #expect(
                skipped.status == 122 && skipped.error.contains("--period 2019-04-14T00:00:00Z"), "\(skipped.error)")
            #expect(try await zklock.run(["job", "show", "--json", "/x"]).output.contains(#""stop":{"#))
            let repeated = try await zklock.run(Self.once + ["--period", "2019-04-14T00:00:00Z"] + Self.command)
            #expect(repeated.output == "1555200000\n", "\(repeated.error)")
            let complete = try await zklock.run(Self.once + Self.command)
            #expect(complete.status == 0 && complete.output == "")
        }
    }

    @Test(arguments: [(true, false, 122), (false, true, 124), (false, false, 0)])
    func conflictIsSilentOnlyWithoutARepeatedPeriod(holderRepeats: Bool, otherRepeats: Bool, status: Int) async throws {
        try await SharedServer.withRoot { configuration in
            let (zklock, period) = (try Zklock(configuration), ["--period", "2000-01-01T00:00:00Z"])
            let command = ["/x", "--", "sh", "-c", "echo ready; exec sleep 600"]
            let holder = Self.once + (holderRepeats ? period : [])
            let other = Self.once + ["--try", "--conflict-exit-code", "0"] + (otherRepeats ? period : [])
            _ = try await zklock.run(holder + command) { pid in
                defer { kill(pid, SIGTERM) }
                let ended = try await zklock.runRetryingConnection(other + command)
                #expect(ended.status == status && ended.error.isEmpty == (status == 0), "\(ended)")
            }
        }
    }

    @Test(arguments: [false, true]) func earlierPeriodAndCurrentOneEachRunOnce(earlierFirst: Bool) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let runs = [(["--period", "2000-01-01T00:00:00Z"], "0\n"), ([], "1555200000\n")]
            for isRepeated in [false, true] {
                for (option, output) in earlierFirst ? runs : runs.reversed() {
                    let ended = try await zklock.run(Self.once + option + Self.command)
                    #expect(ended.status == 0 && ended.output == (isRepeated ? "" : output), "\(ended.error)")
                }
            }
            #expect(try await zklock.run(Self.once + ["--period", "2999-01-01T00:00:00Z"] + Self.command).status == 64)
        }
    }
}
