import Glibc
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

/// How `zklock` behaves when scripts and other programs read its output.
@Suite(.startsServers) struct ZklockOutputTests {
    private static let printingCommands = [
        "ls /x", "ls /", "watch /x", "watch --json /x", "doctor", "--version", "ls --help",
    ]

    @Test(arguments: ["bash", "dash"]) func unwritableOutputExitsWith125(shell: String) async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let lease = try await client.lock("/x").acquire()
                let commands = Self.printingCommands.map { "\"$ZKLOCK\" \($0) > /dev/full; echo \"$?\"" }
                let ended = try await Shell.run(shell, commands.joined(separator: "\n"), Zklock(configuration))
                #expect(ended.output == String(repeating: "125\n", count: Self.printingCommands.count))
                let errors = ended.error.split(separator: "\n").filter { $0.contains("No space left on device") }
                #expect(errors.count == Self.printingCommands.count, "\(ended.error)")
                let closed = try await Shell.run(shell, "\"$ZKLOCK\" ls /x >&-", Zklock(configuration))
                #expect(closed.status == 125 && closed.error.contains("Bad file descriptor"), "\(closed.error)")
                await lease.release()
            }
        }
    }

    @Test(arguments: ["bash", "dash"]) func closedPipeIsNotAFailure(shell: String) async throws {
        try await SharedServer.withRoot { configuration in
            // The queue never changes, so zklock has to detect the closed pipe without another write.
            let watched = try await Shell.run(shell, "\"$ZKLOCK\" watch /x | head -n 1", Zklock(configuration))
            #expect(watched.status == 0)
            #expect(watched.output == "/x: free, 0 waiting\n")
            #expect(watched.error == "")
            // cron and Python start programs with SIGPIPE ignored.
            let ignored = try await Shell.run(
                shell, "trap '' PIPE; { \"$ZKLOCK\" ls --help; echo $? >&2; } | true", Zklock(configuration))
            #expect(ignored.error == "0\n")
        }
    }

    @Test func watchShowsTheLastKnownQueueWhileDisconnected() async throws {
        try await TestServer.with { server in
            let configuration = ZooKeeperClient.Configuration.quiet(server.connectString)
            // Keep a reference to the lease, so that the lock stays held.
            let lease = Locked<Lease?>(nil)
            try await ZooKeeperClient.with(configuration) { client in
                let ended = try await Zklock(configuration).run(
                    ["watch", "/x"],
                    onOutput: [
                        "/x: free, 0 waiting": { _ in await server.stop() },
                        "/x: no connection; last known: free, 0 waiting": { _ in
                            try await server.restart()
                            let acquired = try await client.lock("/x").acquire()
                            lease.withLock { $0 = acquired }
                        },
                        "/x: held by": { kill($0, SIGTERM) },
                    ])
                #expect(ended.status == 128 + SIGTERM, "\(ended.output)\(ended.error)")
                #expect(ended.output.contains("/x: held by "), "\(ended.output)")
            }
        }
    }

    @Test func watchUpdatesDurationsInATerminal() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let lease = try await client.lock("/x").acquire()
                try await PseudoTerminal.with(zklock) { terminal in
                    terminal.enter("\"$ZKLOCK\" watch /x")
                    // The queue does not change, so only the timer can cause a redraw.
                    try await terminal.waitForOutput {
                        Set($0.matches(of: #/holds .* [0-9.]+ s /#).map(\.output)).count >= 3
                    }
                }
                await lease.release()
            }
        }
    }

    @Test func benchDeletesItsZnodesAfterABrokenPipe() async throws {
        try await SharedServer.withRoot { configuration in
            // `yes` exits once the reader has closed the pipe.
            let script = """
                { yes 2> /dev/null; env --default-signal=PIPE "$ZKLOCK" bench --duration 100ms; echo $? >&2; } | true
                """
            let ended = try await Shell.run("bash", script, Zklock(configuration))
            #expect(ended.error == "0\n")
            let left = try await ZooKeeperClient.with(configuration) { try await $0.children(.root) }
            #expect(left == [])
        }
    }
}
