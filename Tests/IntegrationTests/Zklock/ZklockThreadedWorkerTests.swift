import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// A worker whose main thread has exited. `/proc` shows it as a zombie, although its other thread keeps running.
@Suite(.startsServers) struct ZklockThreadedWorkerTests {
    /// The worker ignores SIGTERM. It exits when its directory is deleted, even if the test fails.
    private static let worker: String = """
        use threads;
        require "syscall.ph";
        $SIG{TERM} = "IGNORE";
        threads->create(sub {
            select(undef, undef, undef, 0.01) until `cat /proc/$$/stat` =~ /\\) Z /;
            system("echo $$ > started");
            select(undef, undef, undef, 0.05) while -e "started";
        });
        syscall(&SYS_exit, 0);
        """

    /// Returns a command that starts the worker in a new session, prints "ready", and then runs `rest`.
    private static func command(in directory: String, then rest: String) -> [String] {
        let script = """
            cd '\(directory)'
            mkfifo started
            echo $$ > command
            setsid perl -e "$0" > /dev/null 2>&1 &
            cat started > worker
            echo ready
            \(rest)
            """
        return ["/x", "--", "sh", "-c", script, worker]
    }

    private static func process(_ role: String, in directory: String) throws -> pid_t {
        try #require(pid_t(String(contentsOfFile: "\(directory)/\(role)", encoding: .utf8).dropLast()))
    }

    enum Fault: CaseIterable {
        case lockBroken, commandKilled, guardianKilled, zklockKilled
    }

    @Test(arguments: Fault.allCases) func workerIsKilledWithTheCommand(fault: Fault) async throws {
        try await withZklock { zklock, client in
            try await withDirectory { directory in
                let arguments = ["run", "--kill-after", "100ms"] + Self.command(in: directory, then: "exec sleep 600")
                let ended = try await zklock.run(arguments) { pid in
                    let command = try Self.process("command", in: directory)
                    #expect(StubbornCommand.isAlive(try Self.process("worker", in: directory)))
                    switch fault {
                    case .lockBroken:
                        try await client.delete(try #require(try await client.queue(of: NodePath("/x")).holder).node)
                    case .commandKilled: kill(command, SIGKILL)
                    case .guardianKilled: kill(try StubbornCommand.parent(of: command), SIGKILL)
                    case .zklockKilled: kill(pid, SIGKILL)
                    }
                }
                let worker = try Self.process("worker", in: directory)
                // The guardian acts only after zklock's death, and the lock stays held meanwhile.
                if fault == .zklockKilled { _ = try await StubbornCommand.waitForExit([worker]) }
                #expect(!StubbornCommand.isAlive(worker), "\(ended)")
                #expect(!ended.error.contains("cannot kill"), "\(ended)")
            }
        }
    }

    @Test func workerReceivesSignalsDuringWaitForAll() async throws {
        try await withZklock { zklock, _ in
            try await withDirectory { directory in
                let endWorker: Zklock.Reaction = { pid in
                    kill(pid, SIGALRM)
                    _ = try await StubbornCommand.waitForExit([try Self.process("worker", in: directory)])
                }
                let ended = try await zklock.run(
                    ["run", "-v", "--wait-for-all", "--max-hold", "1m"] + Self.command(in: directory, then: "exit 5"),
                    onError: ["waiting for the processes": endWorker])
                #expect(ended.status == 5, "\(ended)")
            }
        }
    }
}
