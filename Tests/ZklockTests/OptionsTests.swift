import ArgumentParser
import TestSupport
import Testing
import ZooKeeper

@testable import zklock

@Suite struct OptionsTests {
    @Test func runArgumentsAreParsed() throws {
        let command = try #require(
            Zklock.parseAsRoot([
                "run", "--timeout", "1m30s", "--label", "x", "--kill-after", "500ms", "/a/b", "--", "ls", "-l", "--",
            ]) as? RunCommand)
        #expect(command.options.path.string == "/a/b")
        #expect(command.timeout == .seconds(90))
        #expect(command.options.killAfter == .milliseconds(500))
        #expect(command.options.command == ["ls", "-l", "--"])
    }

    @Test(arguments: [(["--session-timeout", "5s"], 5), ([], 15)])
    func tickDoesNotChangeTheSessionTimeout(options: [String], seconds: Int) throws {
        let arguments = ["run", "--quiet", "--tick-time", "5s"] + options + ["/x", "--", "ls"]
        let command = try #require(Zklock.parseAsRoot(arguments) as? RunCommand)
        let plan = try command.options.plan(command.connection)
        try plan.configuration.validate()
        #expect(plan.configuration.tickTime == .seconds(5) && plan.configuration.sessionTimeout == .seconds(seconds))
        #expect(plan.warning(granted: .seconds(9))?.contains("less than two ticks") == true)
        #expect(plan.warning(granted: .seconds(10)) == nil)
    }

    @Test func runWarnsOnlyAboutAGreatlyLoweredTimeout() throws {
        let command = try #require(Zklock.parseAsRoot(["run", "/x", "--", "ls"]) as? RunCommand)
        let plan = try command.options.plan(command.connection)
        #expect(plan.warning(granted: .milliseconds(120))?.contains("from 15000 ms to 120 ms") == true)
        #expect(plan.warning(granted: .seconds(10)) == nil)
    }

    private static let invalidArguments: [([String], String)] = [
        (["run", "/x"], "command"), (["run", "/x", "--"], "command"),
        (["run", "x", "--", "ls"], "'x' is not a valid"),
        (["run", "/", "--", "ls"], "cannot be a lock"),
        (["run", "--try", "--timeout", "1s", "/x", "--", "ls"], "--try"),
        (["run", "--conflict-exit-code", "256", "/x", "--", "ls"], "0 to 255"),
        (["run", "--kill-after", "5s", "--session-timeout", "20s", "/x", "--", "ls"], "a fifth"),
        (["run", "--session-timeout", "500ms", "/x", "--", "ls"], "1 second"),
        (["doctor", "--tick-time", "500"], "use 500ms"), (["doctor", "--tick-time", "0"], "between 1ms"),
        (["run", "--quiet", "--verbose", "/x", "--", "ls"], "both"),
        (["run", "--timeout", "soon", "/x", "--", "ls"], "soon"),
        (["run", "--shared", "--permits", "2", "/x", "--", "ls"], "both"),
        (["run", "--permits", "0", "/x", "--", "ls"], "from 1 to"),
        (["run", "--permits", "2", "--recognize", "kazoo", "/x", "--", "ls"], "other libraries"),
        (["run", "--recognize", "flock", "/x", "--", "ls"], "kazoo"), (["elect", "/x"], "command"),
        (["elect", "--try", "/x", "--", "ls"], "--try"),
        (["elect", "--kill-after", "5s", "--session-timeout", "20s", "/x", "--", "ls"], "a fifth"),
        (["run", "--once-per", "nightly", "/x", "--", "ls"], "use day, week, month"),
        (["run", "--once-per", "1d", "--time-zone", "UTC", "/x", "--", "ls"], "counted in UTC"),
        (["run", "--once-per", "day", "--time-zone", "Berlin", "/x", "--", "ls"], "no such time zone"),
        (["run", "--once-per", "day", "--time-zone", "Europe", "/x", "--", "ls"], "no such time zone"),
        (["run", "--once-per", "day", "--skip-exit-code", "256", "/x", "--", "ls"], "from 0 to 255"),
        (["run", "--skip-exit-code", "1", "/x", "--", "ls"], "needs --once-per"),
        (["job", "run", "--period", "2027-02-30T02:00:00Z", "/x"], "date and time, such as"),
        (["job", "run", "--period", "yesterday", "/x"], "date and time, such as"),
        (["job", "run", "--period", "20270131", "/x"], "ZKLOCK_PERIOD_START"),
        (["job", "run", "--period", "2027-02-30", "/x"], "a date such as"),
        (["run", "--once-per", "0 0 31 2 *", "/x", "--", "ls"], "only on request, omit --once-per"),
        (["run", "--once-per", "*/5", "/x", "--", "ls"], "in quotes"),
        (["run", "--once-per", "TZ=Berlin @daily", "/x", "--", "ls"], "no such time zone"),
        (
            ["run", "--once-per", "TZ=UTC @daily", "--time-zone", "Asia/Tokyo", "/x", "--", "ls"],
            "remove --time-zone"
        ),
        (["run", "--once-per", "0", "/x", "--", "ls"], "at least 1s"),
        (["run", "--once-per", "1.5s", "/x", "--", "ls"], "whole number"),
        (["run", "--once-per", "1h", "--permits", "2", "/x", "--", "ls"], "remove --permits"),
        (["run", "--once-per", "1h", "--hold-for", "1m", "/x", "--", "ls"], "remove --hold-for"),
        (["run", "--max-hold", "0", "/x", "--", "ls"], "greater than 0"),
        (["run", "--max-hold", "1s", "--hold-for", "2s", "/x", "--", "ls"], "at most --max-hold"),
        (["run", "--also", "/", "/x", "--", "ls"], "cannot be a lock"),
        (["run", "--also", "y", "/x", "--", "ls"], "'y' is not a valid"),
        (["run", "--also", "/y", "--permits", "2", "/x", "--", "ls"], "only exclusive"),
        (["break", "/x"], "--token"), (["ls", "x"], "'x' is not a valid"),
    ]

    /// Each case is slow, because a debug build of the parser validates all option groups again.
    @Test(arguments: invalidArguments)
    func invalidArgumentsProduceAUsageError(arguments: [String], text: String) {
        let error = #expect(throws: (any Error).self) { _ = try Zklock.parseAsRoot(arguments) }
        guard let error else { return }
        #expect(Zklock.fullMessage(for: error).contains(text), "\(Zklock.fullMessage(for: error))")
        #expect(Zklock.exitCode(for: error).rawValue == 64)
    }
}
