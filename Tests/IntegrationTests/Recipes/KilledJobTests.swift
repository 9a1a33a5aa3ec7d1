import FoundationEssentials
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests a scheduled job on five processes. `JOB_PERIODS` sets the number of whole periods.
@Suite(.exclusive) struct KilledJobTests {
    private static let periodCount = ProcessInfo.processInfo.environment["JOB_PERIODS"].flatMap(Int.init) ?? 4
    /// A period is longer than the session timeout, so that the retry of a killed run starts within it.
    private static let period = 6000
    private static let crashInterval = 4

    @Test(.enabled(if: !Sanitizer.isOn, "with a sanitizer, a killed process takes too long to restart"))
    func everyPeriodIsCompletedOnceDespiteSkewKillsAndRestart() async throws {
        var configuration = TestEnsemble.Configuration()
        configuration.member.tickTime = .milliseconds(250)
        try await TestEnsemble.with(configuration: configuration) { ensemble in
            let (program, log) = (try BuiltProgram("test-worker"), ensemble.members[0].directory + "/job.log")
            let periods = try await withThrowingTaskGroup(of: Void.self) { group in
                defer { group.cancelAll() }
                for offset in (0...4).map({ $0 * Self.period / 8 }) {
                    let numbers = [3000, Self.period, offset, Self.crashInterval].map(String.init)
                    group.addTask {
                        while !Task.isCancelled {
                            let exit = try await program.run(["job", ensemble.connectString, log] + numbers)
                            try #require(exit.status == .signaled(9), "\(exit)")
                        }
                    }
                }
                return try await within(.milliseconds(Self.period * (Self.periodCount + 1)) + .seconds(60)) {
                    try await Self.observe(ensemble)
                }
            }
            let lines = String(decoding: try Data(contentsOf: URL(filePath: log)), as: UTF8.self).split(separator: "\n")
            let expected = periods.flatMap { number in
                let isKilled = number.isMultiple(of: Self.crashInterval) && number != periods.first
                return (isKilled ? ["start", "start", "end"] : ["start", "end"]).map { "\($0) \(number)" }
            }
            #expect(lines.prefix(expected.count).map(String.init) == expected)
            print("scheduled job: \(periods.count) periods, \(expected.count - 2 * periods.count) runners killed")
        }
    }

    /// Restarts the leader once, and returns the numbers of the periods when the last of them has been completed.
    private static func observe(_ ensemble: TestEnsemble) async throws -> Range<Int> {
        try await ZooKeeperClient.with(.toleratingRestarts(ensemble.connectString)) { client in
            let path = try NodePath("/jobs/report")
            var (first, hasRestarted) = (Int?.none, false)
            for try await _ in client.changes(of: try path.appending("schedule")) {
                guard let run = try await client.lastRun(ofJobAt: path), run.outcome == .succeeded else { continue }
                let number = Int((run.scheduledTime.timeIntervalSince1970 * 1000).rounded()) / period
                let start = first ?? number
                first = start
                #expect(try await client.queue(of: path).others.sorted() == ChildName.jobNodes.sorted())
                if hasRestarted, number >= start + periodCount { return start..<number + 1 }
                // Avoid the periods around a kill, because a new leader restarts the killed runner's session timeout.
                if !hasRestarted, number % crashInterval == 1 {
                    hasRestarted = true
                    try await ensemble.leader().restart()
                }
            }
            throw CancellationError()
        }
    }
}
