import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct SharedJobPathTests {
    @Test(arguments: [(true, "A.swift", 1), (false, "B.swift", 0), (false, "A.swift", 0)])
    func onlyAnotherJobOfTheSameClientIsReported(sharesClient: Bool, file: String, warnings: Int) async throws {
        let fixture = JobFixture(at: january(5, 1))
        let configuration = MemoryEnsemble.testConfiguration.logging(to: fixture.log)
        let first = try await fixture.ensemble.connect(configuration)
        let second = sharesClient ? first : try await fixture.ensemble.connect(configuration)
        let tasks = try [(first, "A.swift", 1), (second, file, 2)].map { client, file, line in
            let options = ScheduledJob.Options(label: "web-\(line)", clock: fixture.clock)
            let job = try client.schedule(fixture.path, on: JobFixture.nightly, options: options)
            return Task { try await job.run(file: file, line: line) { _, _ in } }
        }
        try await fixture.clock.advance(to: january(5, 3), instances: 2)
        for task in tasks {
            task.cancel()
            try await task.value
        }
        #expect(await fixture.lines(containing: "give each job its own path").count == warnings)
        for client in [first, second] { await client.close() }
    }

    @Test func commandsDifferByNameOrByTheirArgumentsOnOneHost() {
        func differs(_ command: String, host: String = "a", label: String = "php") -> Bool {
            let owner = Owner(host: "a", pid: 1, label: label, entered: 0)
            var record = JobRecord(scheduled: 0, attempt: 1, owner: owner, holder: "", started: 0)
            record.job = JobIdentity(command: ["php", "backup", "2027-01-05"])
            return JobIdentity(command: command.split(separator: " ").map(String.init))
                .otherJob(in: record, for: Owner(host: host, pid: 2, label: label, entered: 0)) != nil
        }
        #expect(differs("vacuum", host: "b", label: "nightly"))
        #expect(differs("php vacuum 2027-01-05"))
        #expect(differs("php backup2 2027-01-05", label: "a"))
        #expect(!differs("/usr/bin/php backup 2027-01-06"))
        #expect(!differs("php vacuum", host: "b"))
        #expect(!differs("php vacuum", label: "nightly"))
    }
}
