import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// A closed client leaks no threads, file descriptors or memory. Each test runs in its own process so that it can count
/// them.
@Suite(
    .runsInOwnProcess, .enabled(if: !Sanitizer.isOn, "sanitizer overhead would dominate the measurement"))
struct ResourceTests {
    @Test func hundredClientLifetimesLeakNothing() async {
        await #expect(processExitsWith: .success) {
            try await TestServer.with { server in
                try await ResourceTests.expectNoLeaks(rounds: 100) { number in
                    try await ZooKeeperClient.with(.quiet(server.connectString)) { client in
                        let path = try NodePath("/n\(number)")
                        try await client.create(path, data: [UInt8](repeating: 1, count: 10_000))
                        let watch = try await client.getAndWatch(path).watch
                        _ = try await client.existsAndWatch(NodePath("/never"))
                        try await client.delete(path)
                        _ = try await watch.event()
                    }
                }
            }
        }
    }

    @Test func failedConnectsLeakNothing() async {
        await #expect(processExitsWith: .success) {
            for peer in [FakePeer.Behaviour.silent, .closesImmediately, .http] {
                try await FakePeer.with(peer) { peer in
                    try await ResourceTests.expectNoLeaks(rounds: 4) { number in
                        var configuration = ZooKeeperClient.Configuration.quiet(peer.connectString)
                        configuration.connectTimeout = .milliseconds(50)
                        let client = try? await ZooKeeperClient.connect(configuration)
                        #expect(client == nil)
                        // Cancel at a different stage of connecting in each round.
                        let connecting = Task { try await ZooKeeperClient.connect(configuration) }
                        try await Task.sleep(for: .microseconds(number * 200))
                        connecting.cancel()
                        _ = try? await connecting.value
                    }
                }
            }
        }
    }

    /// Expects resource usage after the last round to match the baseline taken after the first quarter of the rounds.
    static func expectNoLeaks(rounds: Int, _ round: (Int) async throws -> Void) async throws {
        // Dispatch opens descriptors for its first timer, so use one before taking the baseline.
        try await Task.sleep(for: .milliseconds(50))
        var (descriptors, memory): ([String], Int) = ([], 0)
        let sockets = OwnProcess.descriptors.count { $0 == "socket" }
        for number in 0..<rounds {
            try await round(number)
            // By this round, one-time initialization is complete and the allocator has warmed up.
            guard number == rounds / 4 else { continue }
            await expectOnlySharedThreads()
            try? await waitUntil(within: .seconds(60)) { OwnProcess.descriptors.count { $0 == "socket" } <= sockets }
            (descriptors, memory) = (OwnProcess.descriptors, OwnProcess.residentKibibytes)
        }
        await expectOnlySharedThreads()
        // A fake peer closes its socket only after it has seen the client close.
        var open: [String] = []
        try? await waitUntil(within: .seconds(60)) {
            open = OwnProcess.descriptors
            return open == descriptors
        }
        #expect(open == descriptors, "\(open) instead of \(descriptors)")
        let grown = OwnProcess.residentKibibytes - memory
        #expect(grown < 2048, "memory grew by \(grown) KiB")
    }

    /// Expects only the threads shared by all clients to remain. Polls, because a thread stays listed briefly after
    /// it has finished.
    private static func expectOnlySharedThreads() async {
        // Check the snapshot instead of reading again, because the thread that opens a session may start after the
        // client has closed.
        var threads: [String] = []
        let eventLoop = SelectedTransport.isNIO ? "zk-nio" : "zk-io"
        let expected = ([eventLoop, "zk-lease", "zk-timer"] + Array(repeating: "zk-stop-spare", count: 5)).sorted()
        try? await waitUntil(within: .seconds(60)) {
            threads = OwnProcess.ownThreads
            return threads == expected
        }
        #expect(threads == expected, "\(threads)")
    }

}
