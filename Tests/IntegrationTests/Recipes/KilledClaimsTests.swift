import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperProcessControl

/// Distributes batches to worker processes, kills some of them with `kill -9`, and stops one for longer than its
/// session timeout. Set `CLAIM_ITEMS`, `CLAIM_BATCH` and `CLAIM_WORKERS` (at least 6) to vary the run.
@Suite(.exclusive, .serialized) struct KilledClaimsTests {
    private static let items = number("CLAIM_ITEMS") ?? 2000
    private static let batch = number("CLAIM_BATCH") ?? 50
    private static let workers = max(6, number("CLAIM_WORKERS") ?? 6)
    private static let timeout = Duration.seconds(2)

    private static func number(_ name: String) -> Int? {
        getenv(name).flatMap { Int(String(cString: $0)) }
    }

    private enum Scenario: Equatable {
        case isHealthy, isSlow, isKilled, isStopped

        var pace: Int { self == .isSlow ? 20 : 5 }
    }

    /// One line of the store that the workers write to. See `TokenStore` in the test worker.
    private struct Line {
        var token: Int64
        var count: Int
        var worker: Int
        var rejected: Int
    }

    private static func lines(_ file: String) throws -> [Line] {
        String(decoding: try Data(contentsOf: URL(filePath: file)), as: UTF8.self).split(separator: "\n").compactMap {
            let numbers = $0.split(separator: " ").compactMap { Int64($0) }
            guard numbers.count == 4 else { return nil }
            return Line(
                token: numbers[0], count: Int(numbers[1]), worker: Int(numbers[2]), rejected: Int(numbers[3]))
        }
    }

    private static func finished(_ file: String, by worker: Int) throws -> Int {
        try lines(file).count { $0.worker == worker }
    }

    private static func allAreFinished(_ file: String) throws -> Bool {
        let lines = try lines(file)
        return lines.count == items && lines.allSatisfy { $0.count > 0 }
    }

    /// Runs one worker until all items are finished or the worker is killed. Returns its exit status and output.
    private static func work(
        _ number: Int, _ scenario: Scenario, _ servers: String, _ file: String
    ) async throws -> (status: TerminationStatus, text: String) {
        let program = try BuiltProgram("test-worker")
        // Kill or stop the worker in the middle of a batch.
        let rows = scenario == .isKilled || scenario == .isStopped ? batch / 2 + number : 0
        let arguments = [
            program.path, "claim", servers, file, "\(timeout.milliseconds)", "\(number)", "\(workers)", "\(items)",
            "\(batch)", "\(scenario.pace)", "\(rows)",
        ]
        let result = try await Subprocess.run(
            .name("env"), arguments: Arguments(arguments), input: .none, output: .string(limit: 1_000_000),
            error: .currentStandardError
        ) { execution in
            guard scenario == .isKilled || scenario == .isStopped else { return }
            let pid = execution.processIdentifier.value
            try await waitUntil(within: .seconds(600), every: .milliseconds(40)) {
                try finished(file, by: number) >= rows || allAreFinished(file)
            }
            guard try finished(file, by: number) >= rows else {
                Issue.record("worker \(number) finished too few items to be interrupted")
                return
            }
            kill(pid, scenario == .isKilled ? SIGKILL : SIGSTOP)
            guard scenario == .isStopped else { return }
            // Keep the worker stopped until the others have finished all items, including the ones it had claimed.
            try await waitUntil(within: .seconds(600), every: .milliseconds(40)) { try allAreFinished(file) }
            kill(pid, SIGCONT)
        }
        return (result.terminationStatus, result.standardOutput)
    }

    @Test(.enabled(if: !Sanitizer.isOn, "a sanitizer makes handovers between six processes too slow"))
    func eachItemIsFinishedOnce() async throws {
        try #require(Self.items >= 2 * Self.batch * Self.workers, "there must be at least two batches per worker")
        let file = "/tmp/claims-\(getpid())-\(ThisProcess.bootTime)"
        defer { unlink(file) }
        try Data().write(to: URL(filePath: file))
        // Fill the file with blank records of the right length, so that the workers do not have to create them.
        let empty = "0 0 -1 0".utf8 + [UInt8](repeating: UInt8(ascii: " "), count: 55) + [UInt8(ascii: "\n")]
        try Data((0..<Self.items).flatMap { _ in empty }).write(to: URL(filePath: file))
        let scenarios: [Scenario] = (0..<Self.workers).map { number in
            switch number {
            case 1: .isSlow
            case 2, 3: .isKilled
            case 4: .isStopped
            default: .isHealthy
            }
        }
        try await TestServer.with { server in
            let servers = server.connectString
            var output = ""
            let start = ContinuousClock.now
            try await withThrowingTaskGroup { group in
                for (number, scenario) in scenarios.enumerated() {
                    group.addTask {
                        let (status, text) = try await Self.work(number, scenario, servers, file)
                        #expect(status == (scenario == .isKilled ? .signaled(SIGKILL) : .exited(0)), "worker \(number)")
                        return text
                    }
                }
                for try await text in group { output += text }
            }
            let lines = try Self.lines(file)
            let rows = (0..<Self.workers).map { number in lines.count { $0.worker == number } }
            for (number, scenario) in scenarios.enumerated() {
                print("worker \(number) (\(scenario)): \(rows[number]) rows")
            }
            let again = output.split(separator: "\n").count { $0.contains(" attempt ") }
            print(
                "\(Self.items) rows in batches of \(Self.batch), \(ContinuousClock.now - start):",
                "\(again) finished after a previous owner left them unfinished,",
                "\(lines.reduce(0) { $0 + $1.rejected }) writes with a stale token rejected")
            #expect(lines.count == Self.items)
            #expect(lines.allSatisfy { $0.count == 1 })
            #expect(rows.reduce(0, +) == Self.items)
            // Two workers were killed and one was stopped mid-batch. Each must be reported as a previous owner.
            #expect(again >= 3)
            for victim in 2...4 { #expect(output.contains("after worker-\(victim)\n"), "worker \(victim)") }
            #expect(rows[1] < rows[0] && rows[1] < rows[5])
            try await Self.checkNothingIsLeft(servers)
        }
    }

    /// Checks that the only remaining records are for items that were finished but never released. For each interrupted
    /// worker, these are the item it was working on and any items in its batch that others finished after it had read
    /// the list of pending work.
    private static func checkNothingIsLeft(_ servers: String) async throws {
        try await ZooKeeperClient.with(.quiet(servers)) { client in
            let jobs = try client.batchClaim("/jobs/rows")
            let left = try await jobs.entries()
            #expect(left.allSatisfy { !$0.isHeld })
            #expect(left.count <= 3 * batch)
            print("\(left.count) leftover records of finished items to remove")
            for entry in left { #expect(try await jobs.forget(entry.id)) }
            try await expectNoChildren(at: NodePath("/jobs/rows/attempts"), client)
            try await expectNoChildren(at: NodePath("/jobs/rows/claims"), client)
        }
    }
}
