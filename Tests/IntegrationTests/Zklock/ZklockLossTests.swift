import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// What happens to the command when the lock is lost or zklock dies. The command and its child processes try to
/// survive.
@Suite(.startsServers, .toleratesSchedulingDelay(upTo: .milliseconds(50))) struct ZklockLossTests {
    private func run(
        _ options: [String], _ zklock: Zklock, _ directory: String,
        then injectFault: @Sendable @escaping (pid_t, [pid_t]) async throws -> Void
    ) async throws -> (ended: Zklock.RunResult, exitDelay: Duration) {
        let exitDelay = Recorder<Duration>()
        let ended = try await zklock.run(["run"] + options + ["/x", "--"] + StubbornCommand.arguments(directory)) {
            pid in
            let processes = try StubbornCommand.processes(directory)
            #expect(processes.allSatisfy(StubbornCommand.isAlive), .timing)
            let start = ContinuousClock.now
            try await injectFault(pid, processes)
            exitDelay.append(try await StubbornCommand.waitForExit(processes) - start)
        }
        return (ended, try #require(exitDelay.all.first, .timing("\(ended.output) \(ended.error)")))
    }

    @Test func allProcessesExitBeforeTheLeaseExpiresWhenTheServerPauses() async throws {
        let monitor = SchedulingDelayMonitor()
        defer { monitor.stop() }
        try await TestServer.with { server in
            let zklock = try Zklock(.quiet(server.connectString))
            try await withDirectory { directory in
                let timeout = Duration.seconds(6)
                let (ended, exitDelay) = try await run(
                    ["--session-timeout", "6s", "--kill-after", "1s"], zklock, directory
                ) { _, _ in try server.pause() }
                print(
                    "server paused: all processes exited after \(exitDelay), session timeout \(timeout); zklock after \(ended.elapsed)"
                )
                #expect(ended.status == 123, "\(ended.error)")
                // The session began before the pause, so its lease cannot last a full timeout beyond it.
                monitor.expectDelay(exitDelay, below: timeout)
                try server.resume()
            }
        }
    }

    @Test func breakingTheLockStopsTheCommand() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                try await withDirectory { directory in
                    let (ended, exitDelay) = try await run(["--kill-after", "1s"], zklock, directory) { _, _ in
                        let holder = try #require(try await client.queue(of: NodePath("/x")).holder)
                        try await client.delete(holder.node)
                    }
                    print("node deleted: all processes exited after \(exitDelay)")
                    #expect(ended.status == 123)
                    #expect(ended.error.contains("nodeDeleted"), "\(ended.error)")
                    #expect(exitDelay > .milliseconds(900))
                    #expect(exitDelay < .seconds(3), .timing)
                }
            }
        }
    }

    @Test func stopSignalArrivesPromptlyAfterTheZnodeIsDeleted() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let deleted = Recorder<Int64>()
                let script = "trap 'date +%s%N; exit 0' TERM; echo ready; while :; do sleep 0.01; done"
                let ended = try await zklock.run(["run", "/x", "--", "bash", "-c", script]) { _ in
                    let holder = try #require(try await client.queue(of: NodePath("/x")).holder)
                    try await client.delete(holder.node)
                    deleted.append(Self.now)
                }
                let signalledAt = try #require(
                    ended.output.split(separator: "\n").last.flatMap { Int64($0) }, .timing("\(ended.output)"))
                let delay = Duration.nanoseconds(signalledAt - (try #require(deleted.all.last)))
                print("TERM reached the command \(delay) after the deletion")
                #expect(delay < .milliseconds(200), .timing)
                #expect(ended.status == 123)
            }
        }
    }

    /// The current time in nanoseconds since 1970, comparable with the output of `date +%s%N`.
    private static var now: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    @Test func sessionClosedByTheServerStopsTheCommand() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let (ended, exitDelay) = try await run(
                    ["--session-timeout", "10s", "--kill-after", "500ms", "-v"], zklock, directory
                ) { _, _ in
                    let holder = try await ZooKeeperClient.with(configuration) { client in
                        try await client.queue(of: NodePath("/x")).holder
                    }
                    try await SessionKiller.end(try #require(holder).session, at: configuration.servers)
                }
                print("session ended: all processes exited after \(exitDelay)")
                #expect(ended.status == 123, "\(ended.error)")
                #expect(ended.error.contains("sessionExpired") || ended.error.contains("nodeDeleted"), "\(ended.error)")
                // If the server closes a session in the middle of a request, it drops the request without notifying the
                // client. The client then detects the lack of responses, which still happens within the 10 s session
                // timeout.
                #expect(exitDelay < .seconds(10), .timing("\(ended.error)"))
            }
        }
    }

    @Test func killingZklockKillsTheCommand() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let (ended, exitDelay) = try await run([], zklock, directory) { pid, _ in kill(pid, SIGKILL) }
                print("zklock killed: all processes exited after \(exitDelay)")
                #expect(ended.status == 137)
                #expect(exitDelay < .seconds(1), .timing)
            }
        }
    }

    @Test func descendantsOfAKilledCommandExitBeforeTheNextGrant() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let (ended, exitDelay) = try await run(["--kill-after", "300ms"], zklock, directory) { _, processes in
                    kill(processes[0], SIGKILL)
                    try await ZooKeeperClient.with(configuration) { client in
                        let next = try await client.lock("/x").acquire(timeout: .seconds(20))
                        #expect(!processes.contains(where: StubbornCommand.isAlive))
                        await next.release()
                    }
                }
                print("command killed: the next holder acquired the lock after \(exitDelay)")
                #expect(ended.status == 137, "\(ended.error)")
            }
        }
    }

    @Test func backgroundProcessSurvivesANormalExit() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let script = "sleep 30 > /dev/null 2>&1 < /dev/null & echo $!"
                let ended = try await zklock.run(["run", "/x", "--", "bash", "-c", script])
                #expect(ended.status == 0)
                let left = try #require(pid_t(ended.output.split(separator: "\n").first ?? ""))
                #expect(StubbornCommand.isAlive(left))
                kill(left, SIGKILL)
            }
        }
    }

    @Test func killingTheGuardianKillsTheCommand() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let (ended, exitDelay) = try await run([], zklock, directory) { _, processes in
                    kill(try StubbornCommand.parent(of: processes[0]), SIGKILL)
                }
                print("guardian killed: all processes exited after \(exitDelay)")
                #expect(ended.status == 125, "\(ended.error)")
                #expect(exitDelay < .seconds(1), .timing)
            }
        }
    }

    @Test func killingTheGuardianOfAWaiterReportsNoKilledCommand() async throws {
        try await withZklock { zklock, client in
            let holder = try await client.lock("/x").acquire()
            let ended = try await zklock.run(
                ["run", "-v", "/x", "--", "true"], onError: ["1 ahead": { kill(try Zklock.guardian(of: $0), SIGKILL) }])
            #expect(ended.status == 125 && ended.error.contains("the command was not started"), "\(ended.error)")
            await holder.release()
        }
    }

    @Test func commandIsKilledOnLossEvenIfTheGuardianIsStopped() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                try await withDirectory { directory in
                    let (ended, exitDelay) = try await run(["--kill-after", "500ms"], zklock, directory) {
                        _, processes in
                        kill(try StubbornCommand.parent(of: processes[0]), SIGSTOP)
                        let holder = try #require(try await client.queue(of: NodePath("/x")).holder)
                        try await client.delete(holder.node)
                    }
                    print("guardian stopped, node deleted: all processes exited after \(exitDelay)")
                    #expect(ended.status == 123, "\(ended.error)")
                    // This is well below the session timeout.
                    #expect(exitDelay < .seconds(3), .timing)
                }
            }
        }
    }

    @Test func commandIsKilledBeforeTheLeaseExpiresIfZklockIsStopped() async throws {
        let monitor = SchedulingDelayMonitor()
        defer { monitor.stop() }
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let (ended, exitDelay) = try await run(
                    ["--session-timeout", "4s", "--kill-after", "500ms"], zklock, directory
                ) { pid, processes in
                    kill(pid, SIGSTOP)
                    _ = try await StubbornCommand.waitForExit(processes)
                    kill(pid, SIGCONT)
                }
                print("zklock stopped: all processes exited after \(exitDelay), session timeout 4 s")
                #expect(ended.status == 123, "\(ended.error)")
                monitor.expectDelay(exitDelay, below: .seconds(4))
            }
        }
    }
}
