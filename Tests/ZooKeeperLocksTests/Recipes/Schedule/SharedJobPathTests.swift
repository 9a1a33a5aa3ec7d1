import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct SharedJobPathTests {
    enum Second: CaseIterable { case anotherJob, sameValue, anotherClient, replacement }

    @Test(arguments: Second.allCases) func onlyAnotherJobOfTheSameClientIsRejected(second: Second) async throws {
        let fixture = JobFixture(at: january(5, 1))
        let (client, other) = (try await fixture.ensemble.connect(), try await fixture.ensemble.connect())
        func job(_ client: ZooKeeperClient) throws -> ScheduledJob {
            try client.schedule(fixture.path, on: JobFixture.nightly, options: .init(clock: fixture.clock))
        }
        let first = try job(client)
        let running = Task { try await first.run(file: "loop", line: 1) { time, _ in fixture.periods.append(time) } }
        try await fixture.clock.advance(to: fixture.clock.now)
        if second == .replacement { running.cancel() }
        let next = second == .sameValue ? first : try job(second == .anotherClient ? other : client)
        let hasEnded = Promise<Void>()
        let joining = Task {
            defer { hasEnded.resolve(()) }
            try await next.run(file: "loop", line: 1) { time, _ in fixture.periods.append(time) }
        }
        if second == .anotherJob { try await waitUntil(within: .seconds(30)) { hasEnded.current != nil } }
        if second == .replacement { try await running.value }
        try await fixture.clock.advance(
            to: january(5, 3), instances: [.anotherJob, .replacement].contains(second) ? 1 : 2)
        for task in [running, joining] { task.cancel() }
        if second == .anotherJob {
            let error = await #expect(throws: LockError.self) { try await joining.value }
            #expect(error?.session?.detail.contains("give each job its own path") == true)
        } else {
            try await joining.value
        }
        #expect(fixture.periods.all == [january(5, 2)])
        for client in [client, other] { await client.close() }
    }

    @Test func cancelledCallIsNoRivalOfItsReplacement() async throws {
        let fixture = JobFixture(at: january(5, 1))
        let instance = try await fixture.start()
        try await fixture.clock.advance(to: fixture.clock.now)
        let replaced = Task {
            withUnsafeCurrentTask { $0?.cancel() }
            try await instance.client.schedule(fixture.path, on: JobFixture.nightly).run { _, _ in }
        }
        await #expect(throws: Never.self) { try await replaced.value }
        try await instance.stop()
    }

    private func differs(_ first: String, _ second: String, labels: (String?, String?), host: String) -> Bool {
        func identity(_ line: String, _ label: String?) -> JobIdentity {
            JobIdentity(program: String(line.prefix { $0 != " " }), invocation: line.utf8, isLabelled: label != nil)
        }
        let owner = Owner(host: "a", pid: 1, label: labels.0 ?? "php", entered: 0)
        var record = JobRecord(scheduled: 0, attempt: 1, owner: owner, holder: "", started: 0)
        record.job = identity(first, labels.0)
        let runner = Owner(host: host, pid: 2, label: labels.1 ?? "php", entered: 0)
        return identity(second, labels.1).otherCommand(in: record, for: runner) != nil
    }

    @Test(arguments: [(nil, nil), ("a", "b")] as [(String?, String?)])
    func onlyTheProgramsNameCountsBetweenMachines(labels: (String?, String?)) {
        #expect(!differs("php backup", "/usr/bin/php vacuum", labels: labels, host: "b"))
        #expect(differs("php backup", "perl backup", labels: labels, host: "b"))
    }

    @Test(arguments: ["a", "b"]) func labelReplacesTheCommand(host: String) {
        for first in [nil, "php"] { #expect(!differs("php 1", "perl 2", labels: (first, "php"), host: host)) }
        #expect(differs("php 1", "php 1", labels: ("php", "a"), host: host) == (host == "a"))
    }

    @Test func anyTwoNeighbouringCharactersChangeTheChecksum() {
        let characters = UInt8(ascii: " ")...UInt8(ascii: "~")
        let lines = characters.flatMap { first in characters.map { Array("db".utf8) + [first, $0] + ":5432".utf8 } }
        #expect(Set(lines.map { JobIdentity(program: "", invocation: $0, isLabelled: false) }).count == lines.count)
    }
}
