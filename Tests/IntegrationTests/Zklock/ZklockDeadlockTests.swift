import FoundationEssentials
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Deadlocks between real processes, and `zklock deadlocks`.
@Suite(.startsServers) struct ZklockDeadlockTests {

    /// Checks the report of a single cycle, runs the command that it prints, and returns the report's text.
    private func breakCycle(of count: Int, _ zklock: Zklock, _ client: ZooKeeperClient) async throws -> String {
        try await waitUntil(every: .milliseconds(20)) { try await !client.deadlocks(under: "/locks").deadlocks.isEmpty }
        let deadlock = try #require(try await client.deadlocks(under: "/locks").deadlocks.first)
        #expect(deadlock.waits.count == count)

        let json = try await zklock.run(["deadlocks", "--json", "/locks"])
        let report = try JSONDecoder().decode(Report.self, from: Data(json.output.utf8))
        #expect(json.status == 1 && report.unreadable.isEmpty)
        #expect(report.deadlocks.map(\.breakToken) == [deadlock.victim.fencingToken.rawValue])
        #expect(!json.output.contains("--servers"))

        let text = try await zklock.run(["deadlocks", "--servers", zklock.servers, "/locks"])
        let command = try #require(text.output.split(separator: "\n").last)
        #expect(text.status == 1 && command.hasPrefix("  zklock break --servers "), "\(text.output)")
        let broken = try await Shell.run("sh", "zklock() { ZKLOCK_SERVERS= \"$ZKLOCK\" \"$@\"; }; \(command)", zklock)
        #expect(broken.status == 0, "\(broken.error)")
        let after = try await zklock.run(["deadlocks", "/locks"])
        #expect(after.status == 0 && after.output.isEmpty, "\(after.output)")
        return text.output
    }

    private struct Report: Decodable {
        struct Cycle: Decodable { var breakToken: Int64 }
        var deadlocks: [Cycle]
        var unreadable: [String]
    }

    @Test func nestedRunsWithAReadLockAreReportedAndThePrintedCommandEndsTheCycle() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                try await withDirectory { directory in
                    let zklock = try Zklock(configuration)
                    let (plain, odd) = ("/locks/a", "/locks/it's $b\u{202E}")
                    let script = #"until [ -e "$1/go" ]; do sleep 0.02; done; "$0" run "$2" -- true"#
                    let inner = ["--", "sh", "-c", script, zklock.path, directory]
                    async let reader = zklock.run(["run", "--shared", "--label", "reader", plain] + inner + [odd])
                    try await waitUntil(every: .milliseconds(20)) { try await client.locks(under: .root).count == 1 }
                    async let victim = zklock.run(["run", "--label", "red\u{1B}[31m", odd] + inner + [plain])
                    try await waitUntil(every: .milliseconds(20)) { try await client.locks(under: .root).count == 2 }
                    try Data().write(to: URL(filePath: directory + "/go"))

                    try await waitUntil(every: .milliseconds(20)) {
                        try await !client.deadlocks(under: "/locks").deadlocks.isEmpty
                    }
                    let doctor = try await zklock.run(["doctor", "/locks"])
                    #expect(doctor.output.contains("hmm  deadlock: "), "\(doctor.output)")
                    let text = try await breakCycle(of: 2, zklock, client)
                    #expect(text.contains("(reader)") && text.contains("(red"), "\(text)")
                    #expect(!text.unicodeScalars.contains { $0 == "\u{1B}" || $0 == "\u{202E}" })
                    let statuses = try await [reader.status, victim.status]
                    #expect(statuses == [0, 123])
                }
            }
        }
    }

    @Test func cycleOfThreeKeysAcrossProcessesIsReported() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let worker = try BuiltProgram("test-worker")
                try await withThrowingTaskGroup(of: String.self) { group in
                    for key in 0..<3 {
                        let arguments = ["nested", configuration.servers, "-", "30000", "\(key)", "\((key + 1) % 3)"]
                        group.addTask { try await worker.run(arguments).output }
                    }
                    try await waitUntil(every: .milliseconds(20)) { try await client.locks(under: .root).count == 3 }
                    try await client.create(try NodePath("/go"))
                    let text = try await breakCycle(of: 3, try Zklock(configuration), client)
                    for key in 0..<3 { #expect(text.contains("(key: user:\(key))") && text.contains("worker-\(key)")) }
                    let outputs = try await group.reduce(into: [String]()) { $0.append($1) }
                    #expect(outputs.sorted() == ["finished\n", "finished\n", "lost\n"])
                }
            }
        }
    }

    /// Acquires a random selection of locks, always in ascending order of their level.
    private func nest(from level: Int, _ client: ZooKeeperClient) async throws {
        guard level < 5 else { return }
        let body: (Lease) async throws -> sending Void = { _ in
            try await nest(from: level + Int.random(in: 1...2), client)
        }
        switch level {
        case 0: try await client.keyedLock("/locks/keys").withLock("\(Int.random(in: 0..<4))", body)
        case 1: try await client.semaphore("/locks/permits", permits: 3).withPermits(1, body)
        case 2:
            let lock = try client.readWriteLock("/locks/shared")
            try await (Bool.random() ? lock.readLock : lock.writeLock).withLock(body)
        case 3: try await client.multiLock(["/locks/x", "/locks/y", "/locks/z"].shuffled().dropLast()).withLocks(body)
        default: try await client.lock("/locks/last").withLock(body)
        }
    }

    /// Set `DEADLOCK_TEST_SECONDS` for a longer run.
    @Test func nestedLockingInAConsistentOrderIsNeverReported() async throws {
        let seconds = ProcessInfo.processInfo.environment["DEADLOCK_TEST_SECONDS"].flatMap { Int($0) } ?? 3
        try await SharedServer.withRoot { configuration in
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<8 {
                    group.addTask {
                        try await ZooKeeperClient.with(configuration) { client in
                            while true { try await nest(from: Int.random(in: 0...2), client) }
                        }
                    }
                }
                try await ZooKeeperClient.with(configuration) { client in
                    let (start, shared) = (ContinuousClock.now, try NodePath("/locks/shared"))
                    var (scans, nestedWaiters) = (0, Set<NodePath>())
                    // On a busy machine, continue until there has been some contention.
                    while start.duration(to: .now) < .seconds(seconds + (nestedWaiters.count < 10 ? 60 : 0)) {
                        let report = try await client.deadlocks(under: "/locks")
                        try #require(report == DeadlockReport())
                        let waiting = try await client.queue(of: shared).waiting
                        nestedWaiters.formUnion(waiting.filter { $0.owner?.holding != nil }.map(\.node))
                        scans += 1
                    }
                    #expect(nestedWaiters.count >= 10)
                    print("\(scans) deadlock scans saw \(nestedWaiters.count) nested waiters in one queue")
                }
                group.cancelAll()
            }
        }
    }
}
