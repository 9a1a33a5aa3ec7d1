import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperProcessControl

/// Tests that a result requested by many processes is computed only once. `ONCE_PROCESSES` sets the number of
/// processes.
@Suite(.exclusive, .serialized) struct KilledComputationTests {
    private static let processes = getenv("ONCE_PROCESSES").flatMap { Int(String(cString: $0)) } ?? 20
    private static let timeout = Duration.seconds(6)

    private struct ProcessResult: Sendable {
        var status: TerminationStatus
        var result: String
    }

    /// Returns the processes that have started the computation, in the order they started.
    private static func computingPIDs(_ logFile: String) -> [pid_t] {
        guard let data = try? Data(contentsOf: URL(filePath: logFile)) else { return [] }
        return String(decoding: data, as: UTF8.self).split(separator: "\n").compactMap { pid_t($0) }
    }

    /// Runs all processes and waits for them to exit.
    private static func run(
        _ servers: String, _ logFile: String, computing milliseconds: Int,
        _ meanwhile: @escaping @Sendable () async throws -> Void
    ) async throws -> [ProcessResult] {
        let program = try BuiltProgram("test-worker")
        // Choose a start time by which every process will have launched and connected.
        let start = ThisProcess.bootTime / 1_000_000 + 2000
        let arguments = [
            "once", servers, logFile, "\(timeout.milliseconds)", "\(milliseconds)", "\(start)",
        ]
        return try await withThrowingTaskGroup { group in
            for _ in 0..<processes {
                group.addTask {
                    let (status, output, _) = try await program.run(arguments)
                    return ProcessResult(status: status, result: output)
                }
            }
            try await meanwhile()
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    private static func withLogFile(_ body: (String) async throws -> Void) async throws {
        let logFile = "/tmp/once-\(getpid())-\(ThisProcess.bootTime)"
        defer { unlink(logFile) }
        try await body(logFile)
    }

    @Test(.enabled(if: !Sanitizer.isOn, "with a sanitizer, twenty processes take too long to start"))
    func oneComputesAndTheOthersGetTheResult() async throws {
        try await Self.withLogFile { logFile in
            try await TestServer.with { server in
                let exits = try await Self.run(server.connectString, logFile, computing: 2000) {}
                let computingPIDs = Self.computingPIDs(logFile)
                #expect(computingPIDs.count == 1)
                #expect(exits.allSatisfy { $0.status == .exited(0) })
                let results = Set(exits.map(\.result))
                #expect(results.count == 1)
                #expect(results.first?.hasSuffix("of \(computingPIDs.first ?? 0)\n") == true, "\(results)")
                print("\(Self.processes) processes: \(computingPIDs.count) computation, \(results.count) result")
                try await Self.checkQueueIsEmptyAndResultIsStored(server.connectString)
            }
        }
    }

    @Test(.enabled(if: !Sanitizer.isOn, "with a sanitizer, twenty processes take too long to start"))
    func anotherProcessTakesOverWhenComputingProcessIsKilled() async throws {
        try await Self.withLogFile { logFile in
            try await TestServer.with { server in
                let exits = try await Self.run(server.connectString, logFile, computing: 3000) {
                    try await waitUntil(every: .milliseconds(10)) { !Self.computingPIDs(logFile).isEmpty }
                    kill(Self.computingPIDs(logFile)[0], SIGKILL)
                }
                let computingPIDs = Self.computingPIDs(logFile)
                #expect(computingPIDs.count == 2)
                #expect(Set(computingPIDs).count == 2)
                #expect(exits.count { $0.status == .signaled(SIGKILL) } == 1)
                let rest = exits.filter { $0.status == .exited(0) }
                #expect(rest.count == Self.processes - 1)
                let results = Set(rest.map(\.result))
                #expect(results.count == 1)
                #expect(results.first?.hasSuffix("of \(computingPIDs.last ?? 0)\n") == true, "\(results)")
                print(
                    "\(Self.processes) processes, the computing one killed: \(computingPIDs.count - 1) other computed,",
                    "\(rest.count) got its result")
                try await Self.checkQueueIsEmptyAndResultIsStored(server.connectString)
            }
        }
    }

    private static func checkQueueIsEmptyAndResultIsStored(_ servers: String) async throws {
        try await ZooKeeperClient.with(.quiet(servers)) { client in
            let path = try NodePath("/cache/prices/lock")
            try await expectNoChildren(at: path, client, within: .seconds(5))
            #expect(try await client.runOnce("/cache/prices").current() != nil)
        }
    }
}
