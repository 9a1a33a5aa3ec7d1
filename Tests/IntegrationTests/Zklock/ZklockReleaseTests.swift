import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// zklock has to exit while no server is available.
@Suite(.startsIdleServers) struct ZklockReleaseTests {
    private func withProxy(_ body: (Zklock, FaultProxy, ZooKeeperClient) async throws -> Void) async throws {
        try await SharedServer.withRoot { configuration in
            try await FaultProxy.with(to: SharedServer.server.value) { proxy in
                let zklock = try Zklock(.quiet(proxy.connectString + configuration.servers.drop { $0 != "/" }))
                try await ZooKeeperClient.with(configuration) { try await body(zklock, proxy, $0) }
            }
        }
    }

    /// Ends the command just after the connection has been cut, and calls `reaction` when the release has begun.
    private func run(
        _ arguments: [String], _ zklock: Zklock, _ proxy: FaultProxy, then reaction: @escaping Zklock.Reaction
    ) async throws -> Zklock.RunResult {
        try await withDirectory { directory in
            let command = BlockingCommand(in: directory)
            let cut: Zklock.Reaction = { _ in
                await proxy.refuse()
                await proxy.cut()
                command.finish()
            }
            return try await zklock.run(
                arguments + ["-v", "/x", "--"] + command.arguments, onOutput: ["ready": cut],
                onError: ["the command exited": reaction])
        }
    }

    @Test(arguments: [["run"], ["elect"], ["run", "--also", "/y"], ["run", "--permits", "2"]])
    func releaseOutlastsAnOutage(arguments: [String]) async throws {
        try await withProxy { zklock, proxy, client in
            let ended = try await run(arguments + ["--session-timeout", "30s"], zklock, proxy) { _ in
                // The outage is longer than the limit that applies after a signal.
                try await Task.sleep(for: .seconds(2.5))
                await proxy.accept()
            }
            #expect(ended.status == 0 && !ended.error.contains("could not release"), "\(ended.error)")
            let queue = try await client.queue(of: NodePath("/x"))
            #expect(queue.entries.isEmpty)
        }
    }

    @Test func releaseOutlastsAnOutageAfterAnEarlierTermWasLost() async throws {
        try await withProxy { zklock, proxy, client in
            try await withDirectory { directory in
                let command = BlockingCommand(in: directory)
                let script = "if mkdir '\(directory)/term'; then echo first; exec sleep 600; fi; exec \"$@\""
                let depose: Zklock.Reaction = { _ in
                    let leader = try #require(try await client.queue(of: NodePath("/x")).holder)
                    try await client.delete(leader.node)
                }
                let cut: Zklock.Reaction = { _ in
                    await proxy.refuse()
                    await proxy.cut()
                    command.finish()
                }
                let restore: Zklock.Reaction = { _ in
                    // The outage is longer than the limit that applies after a loss.
                    try await Task.sleep(for: .seconds(2.5))
                    await proxy.accept()
                }
                let ended = try await zklock.run(
                    ["elect", "--session-timeout", "30s", "-v", "/x", "--", "sh", "-c", script, "sh"]
                        + command.arguments,
                    onOutput: ["first": depose, "ready": cut], onError: ["the command exited with status 0": restore])
                #expect(ended.status == 0 && !ended.error.contains("could not release"), "\(ended.error)")
                let queue = try await client.queue(of: NodePath("/x"))
                #expect(queue.entries.isEmpty)
            }
        }
    }

    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)), arguments: [nil, SIGTERM, SIGINT])
    func failedReleaseIsReportedAfterTheLimitOrASignal(signal: Int32?) async throws {
        try await withProxy { zklock, proxy, _ in
            let ended = try await run(["run", "--session-timeout", signal == nil ? "5s" : "30s"], zklock, proxy) {
                if let signal { kill($0, signal) }
            }
            #expect(ended.status == (signal == SIGINT ? 130 : 0), .timing("\(ended.error)"))
            #expect(ended.error.contains("/x: could not release the lock"), .timing("\(ended.error)"))
            #expect(ended.elapsed < .seconds(25), .timing)
        }
    }

    @Test(arguments: [["run", "--permits", "1", "/x", "--", "true"], ["change", "--permits", "2", "/x"]])
    func interruptedWaiterReportsItsRemainingZnode(arguments: [String]) async throws {
        try await withProxy { zklock, proxy, client in
            let lease = try await client.semaphore("/x", permits: 1).acquire()
            async let run = zklock.run(arguments)
            let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
            await proxy.refuse()
            await proxy.cut()
            kill(try #require(queue.entries.last?.owner?.pid), SIGTERM)
            let ended = try await run
            #expect(ended.status == 143 && ended.error.contains("could not leave the queue"), "\(ended.error)")
            await lease.release()
        }
    }
}
