#if CTransport || !NIOTransport
import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// Side effects of a client on the rest of its process.
@Suite(.runsInOwnProcess) struct SharedProcessTests {
    /// On each session event, the C client compares every watch ID with every other one.
    ///
    /// The delay is measured as the CPU time that this process uses during one read of the other client. Elapsed time
    /// would also include the server's pauses and the load of the machine.
    @Test(.enabled(if: !Sanitizer.isOn, "a sanitizer slows Swift code more than the C client"))
    func clientWithManyWatchesDoesNotDelayOtherClients() async {
        await #expect(processExitsWith: .success) {
            // An error that the closure throws would only show as a signal.
            do { try await SharedProcessTests.measureDelayFromManyWatches() } catch { Issue.record(error) }
        }
    }

    private static func measureDelayFromManyWatches() async throws {
        try await TestServer.withLongSessions { server, configuration in
            try await TestServer.with { idleServer in
                let many = try await ZooKeeperClient.connect(configuration)
                let other = try await ZooKeeperClient.connect(.quiet(idleServer.connectString))
                let session = many.sessionID
                let beforeWatches = OwnProcess.cpuTime
                let watches = try await SharedProcessTests.watches(of: many, count: 60_000)
                let costOfWatches = OwnProcess.cpuTime - beforeWatches
                let (reads, states) = (Recorder<Duration>(), many.states)
                let reader = Task {
                    while !Task.isCancelled {
                        let start = OwnProcess.cpuTime
                        _ = try? await other.exists(.root)
                        reads.append(OwnProcess.cpuTime - start)
                    }
                }
                try await server.restart()
                _ = await first(of: states) { $0 == .suspended }
                _ = await first(of: states) { $0 == .connected }
                try await many.create(watches[0].path)
                #expect(try await watches[0].event().kind == .created)
                reader.cancel()
                await reader.value
                let slowest = try #require(reads.all.max())
                // The ratio is about 1/20 at most, and above 1/2 if every watch has its own ID.
                #expect(slowest < costOfWatches / 5, "one read took \(slowest), and all watches \(costOfWatches)")
                #expect(many.sessionID == session)
                await many.close()
                await other.close()
            }
        }
    }

    /// By itself, the C client would reseed `random()` on each connection attempt.
    @Test func applicationRandomSeedIsPreserved() async {
        await #expect(processExitsWith: .success) {
            srand48(7)
            let number = drand48()
            srand48(7)
            _ = try CClient.opened()
            #expect(drand48() == number)

            try await TestServer.with { server in
                func numbers() -> [Int] { (0..<10).map { _ in random() } }
                srandom(7)
                let expected = numbers()
                srandom(7)
                try await ZooKeeperClient.with(.quiet("127.0.0.1:1,\(server.connectString)")) { client in
                    let states = client.states
                    try await server.restart()
                    _ = await first(of: states) { $0 == .suspended }
                    _ = await first(of: states) { $0 == .connected }
                }
                #expect(numbers() == expected)
            }
        }
    }

    /// The C client uses `drand48()` to decide whether to move to a new server. Without a seed, the clients in all
    /// processes would move at the same time.
    @Test func unseededGeneratorIsSeeded() async {
        await #expect(processExitsWith: .success) {
            _ = try CClient.opened()
            // Without a seed, the first number is almost zero.
            #expect(drand48() > 1e-9)
        }
    }

    /// Sets `count` watches on znodes that do not exist.
    private static func watches(of client: ZooKeeperClient, count: Int) async throws -> [Watch] {
        try await withThrowingTaskGroup { group in
            for start in stride(from: 0, to: count, by: 1000) {
                group.addTask {
                    var watches: [Watch] = []
                    for number in start..<min(count, start + 1000) {
                        watches.append(try await client.existsAndWatch(NodePath("/\(number)")).watch)
                    }
                    return watches
                }
            }
            return try await group.reduce(into: []) { $0 += $1 }
        }
    }
}
#endif
