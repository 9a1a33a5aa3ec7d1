import Testing
import ZooKeeper

@testable import ZooKeeperLocks

extension RestoredFixture {
    /// This makes the calls of `zklock run --once-per`, because no public interface compares commands.
    private func doubts(at path: String, command: String, label: String? = nil) async throws -> [Firing.Doubt] {
        let run = try #require(try await status(path).runs.first)
        let ledger = try JobLedger(NodePath(path), client: client, label: label, acl: [.open])
        var firing = Firing(ExternalPeriod(every: .seconds(3600), containing: run.scheduledTime.milliseconds))
        firing.command = JobIdentity(program: "report", invocation: command.utf8, isLabelled: label != nil)
        firing.runner.label = label
        firing.runner.host = run.owner.host
        let outcome = try await ledger.outcome(of: firing)
        #expect(outcome.verdict == .complete)
        return outcome.doubts
    }

    /// These checksums ignored parts of the command, so they are not compared.
    func checkCommandLine() async throws {
        try znode("/jobs")
        #expect(try await doubts(at: "/jobs/command", command: "report 10.0.0.2") == [])
    }

    func checkExactCommands() async throws {
        try znode("/jobs")
        #expect(try await doubts(at: "/jobs/exact", command: "report db1:5432") == [])
        #expect(try await doubts(at: "/jobs/exact", command: "report db2:5432").count == 1)
        #expect(try await doubts(at: "/jobs/exact", command: "report db2:5432", label: "other") == [])
        #expect(try await doubts(at: "/jobs/labelled", command: "report db2:5432", label: "monthly") == [])
        #expect(try await doubts(at: "/jobs/labelled", command: "report db1:5432", label: "other").count == 1)
    }
}
