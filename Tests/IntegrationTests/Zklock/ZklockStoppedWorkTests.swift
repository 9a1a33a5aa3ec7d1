import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// What remains of a command that zklock has asked to stop: neither a completed period nor a process.
@Suite(.startsServers) struct ZklockStoppedWorkTests {
    enum Cause: CaseIterable { case signal, revocation, signalToEveryProcess, enclosingRevocation, enclosingLoss }

    private static let once = ["run", "--once-per", "36500d", "/x", "--"]

    @Test(arguments: Cause.allCases) func stoppedCommandThatExitsWithZeroRunsAgain(cause: Cause) async throws {
        try await withZklock { zklock, client in
            let isNested = [.enclosingRevocation, .enclosingLoss].contains(cause)
            let outer = isNested ? ["run", "--signal", "USR2", "/outer", "--", zklock.path] : []
            let script = "trap 'exit 0' TERM USR2; echo ready; while :; do sleep 0.05; done 2>/dev/null"
            let ended = try await zklock.run(outer + Self.once + ["sh", "-c", script]) { pid in
                switch cause {
                case .signal: kill(pid, SIGTERM)
                case .revocation: try await zklock.check("revoke /x")
                case .enclosingRevocation: try await zklock.check("revoke /outer")
                case .enclosingLoss:
                    try await client.delete(try #require(try await client.queue(of: "/outer").holder?.node))
                // This is the case in which zklock's own copy of the signal comes too late.
                case .signalToEveryProcess:
                    let guardian = try Zklock.guardian(of: pid)
                    for process in [guardian, try Zklock.guardian(of: guardian)] { kill(process, SIGTERM) }
                }
            }
            #expect(ended.status == (cause == .enclosingLoss ? 123 : 0))
            #expect(ended.error.contains("has not succeeded"), "\(ended)")
            #expect(try await zklock.run(Self.once + ["echo", "ran"]).output == "ran\n")
        }
    }

    /// A script whose worker ignores SIGTERM, and stores its process ID as `/proc` shows it.
    private static func script(in directory: String) -> [String] {
        let worker = #"""
            trap "" TERM; read pid rest </proc/self/stat; echo $pid >"$0/worker"; echo ready
            exec sleep 100 >/dev/null 2>&1
            """#
        return ["sh", "-c", #"trap "exit 1" TERM; sh -c "$1" "$0" & exec >/dev/null 2>&1; wait"#, directory, worker]
    }

    private static func worker(in directory: String) throws -> pid_t {
        let text = try String(contentsOfFile: "\(directory)/worker", encoding: .utf8)
        return try #require(pid_t(text.dropLast()))
    }

    private func expectNoWorker(in directory: String) throws {
        let worker = try Self.worker(in: directory)
        let isAlive = StubbornCommand.isAlive(worker)
        #expect(!isAlive)
        if isAlive { kill(worker, SIGKILL) }
    }

    /// The worker saves in a child process, which a second stop signal would kill, and for longer than `--kill-after`.
    @Test(arguments: [Cause.signal, .revocation], ["trap 'exit 1' TERM;", "", "setsid", #""$1" run /y --"#])
    func workerThatWasAskedToStopSavesUnderTheLock(cause: Cause, prefix: String) async throws {
        let worker = #"""
            $SIG{TERM} = sub { $stop = 1 }; $| = 1; print "ready\n"; select undef, undef, undef, 0.001 until $stop;
            system("sleep", "1") or exec $ARGV[0], "ls", "/x"
            """#
        try await withZklock { zklock, _ in
            let script = ["sh", "-c", #"\#(prefix) perl -e "$0" "$1" & wait"#, worker, zklock.path]
            let ended = try await zklock.run(["run", "--kill-after", "100ms", "--label", "saver", "/x", "--"] + script)
            {
                if cause == .signal { kill($0, SIGTERM) } else { try await zklock.check("revoke /x") }
            }
            #expect(ended.output.contains("saver"), "\(ended)")
            #expect(ended.status == (prefix.hasPrefix("trap") ? 1 : 143))
        }
    }

    /// The worker misses the request, and the command exits only once the worker waits for its next step.
    private static let workerThatStartsAStepAfterTheRequest = #"""
        trap 'kill -USR1 $!' TERM; trap 'exit 143' USR2
        setsid sh -c 'trap exit TERM; trap "sh -c \"kill -USR2 $PPID; exec sleep 600\"" USR1
            echo ready; while :; do sleep 0.05; done' &
        while :; do sleep 0.05; done
        """#

    /// A shell's background processes ignore SIGINT and SIGQUIT. The third helper starts only during a cleanup, and the fourth
    /// has a process group of its own, under a shell that waits for it.
    @Test(arguments: [
        ("INT", "sleep 600 & echo ready; exec sleep 600"), ("QUIT", "sleep 600 & echo ready; exec sleep 600"),
        ("TERM", "(trap 'sleep 0.3; sleep 600 & exit' TERM; sleep 600 & echo ready; wait) & wait"),
        ("TERM", "(trap exit TERM; setsid sh -c 'echo ready; exec sleep 600'); true"),
        ("TERM", workerThatStartsAStepAfterTheRequest),
    ])
    func helperThatMissesTheStopSignalGetsAnother(signal: String, script: String) async throws {
        try await withZklock { zklock, _ in
            let run = [
                "run", "--signal", signal, "--max-hold", "30s", "/x", "--", "sh", "-c", "ulimit -c 0; \(script)",
            ]
            let ended = try await zklock.run(run) { _ in try await zklock.check("revoke /x") }
            #expect(ended.status > 128, "\(ended)")
        }
    }

    @Test func helperThatACleanupLeavesBehindCanFinish() async throws {
        let script = "(trap '(sleep 0.5; echo saved) & exit' TERM; sleep 600 & echo ready; wait) & wait"
        try await withZklock { zklock, _ in
            let run = ["run", "--session-timeout", "40s", "--kill-after", "8s", "/x", "--", "sh", "-c", script]
            let ended = try await zklock.run(run) { _ in try await zklock.check("revoke /x") }
            #expect(ended.output.contains("saved"), "\(ended)")
        }
    }

    /// Each helper keeps replacing itself with a new orphan, so some of them start while the guardian reads `/proc`.
    @Test func helpersThatStartWhileTheRequestIsPassedOnCanFinish() async throws {
        let worker = #"""
            $SIG{TERM} = sub { $stop = 1 }; $| = 1; print "ready\n"; select undef, undef, undef, 0.001 until $stop;
            $SIG{TERM} = "DEFAULT"; fork; fork; fork; fork && exit for 1..100; print "saved\n"
            """#
        try await withZklock { zklock, _ in
            let script = #"trap 'sleep 0.02; exit' TERM; perl -e "$0" & wait"#
            let run = ["run", "--session-timeout", "40s", "--kill-after", "8s", "/x", "--", "sh", "-c", script, worker]
            let ended = try await zklock.run(run) { _ in try await zklock.check("revoke /x") }
            #expect(ended.output == "ready\n" + String(repeating: "saved\n", count: 8), "\(ended)")
        }
    }

    @Test func workerThatCannotGetTheTerminalIsKilled() async throws {
        try await withZklock { zklock, _ in
            try await PseudoTerminal.with(zklock) { terminal in
                let worker = #"trap "sleep 0.3; stty echo </dev/tty; exit" TERM; sleep 600 & echo be""gun; wait"#
                let run = #""$ZKLOCK" run --max-hold 30s /x -- sh -c 'sh -c "$0"; true' '\#(worker)'"#
                terminal.enter(#"(\#(run); echo $?, fin""ished) &"#)
                try await terminal.waitForOutput("begun")
                try await zklock.check("revoke /x")
                try await terminal.waitForOutput(", finished")
                #expect(terminal.text.contains("143, fin"), "\(terminal.text)")
            }
        }
    }

    @Test func workerCanRestoreTheTerminalWhileItStops() async throws {
        try await withZklock { zklock, _ in
            try await PseudoTerminal.with(zklock) { terminal in
                let worker =
                    #"trap "sleep 0.3; stty echo; echo res\"\"tored; exit" TERM; sleep 600 & echo be""gun; wait"#
                terminal.enter(
                    #""$ZKLOCK" run --max-hold 30s /x -- sh -c 'sh -c "$0"; true' '\#(worker)'; echo $?, fin""ished"#)
                try await terminal.waitForOutput("begun")
                try await zklock.check("revoke /x")
                try await terminal.waitForOutput(", finished")
                #expect(terminal.text.contains("restored") && terminal.text.contains("143, fin"), "\(terminal.text)")
            }
        }
    }

    @Test(arguments: [false, true]) func workerThatIgnoresARevocationIsKilledByALossOrMaxHold(isLost: Bool) async throws
    {
        try await withZklock { zklock, client in
            try await withDirectory { directory in
                let options = ["run", "--kill-after", "100ms"] + (isLost ? [] : ["--max-hold", "3s"])
                let breakLock: Zklock.Reaction = { _ in
                    try await client.delete(try #require(try await client.queue(of: "/x").holder?.node))
                }
                let ended = try await zklock.run(
                    options + ["/x", "--"] + Self.script(in: directory),
                    onOutput: ["ready": { _ in _ = try await client.lock("/x").revoke(reason: "") }],
                    onError: isLost ? ["keeping the lock": breakLock] : [:])
                #expect(ended.status == 123, "\(ended)")
                try expectNoWorker(in: directory)
            }
        }
    }

    @Test(.enabled(if: geteuid() == 0, "entering a PID namespace needs root"), arguments: [SIGTERM, SIGKILL])
    func workerInAnEnteredNamespaceDoesNotOutliveTheLock(signal: Int32) async throws {
        try await withZklock { zklock, _ in
            try await withDirectory { directory in
                let container = [
                    "unshare", "--pid", "--fork", "--kill-child", "sh", "-c", "echo ready; exec sleep 600",
                ]
                let first = try await zklock.run(["run", "/container", "--"] + container) { holder in
                    defer { kill(holder, SIGKILL) }
                    let unshare = try Zklock.guardian(of: Zklock.guardian(of: holder))
                    let enter = ["nsenter", "--pid=/proc/\(unshare)/ns/pid_for_children"]
                    let run = ["run", "--kill-after", "100ms", "--max-hold", "3s", "/x", "--"]
                    let arguments = run + enter + Self.script(in: directory)
                    _ = try await zklock.run(arguments) { kill($0, signal) }
                    // The guardian of a killed zklock needs a moment, during which the session keeps the lock.
                    if signal == SIGKILL { _ = try await StubbornCommand.waitForExit([Self.worker(in: directory)]) }
                    try expectNoWorker(in: directory)
                }
                #expect(first.output == "ready\n", "\(first)")
            }
        }
    }

    @Test(arguments: ["run", "elect"]) func commandDiesWithZklockAndItsGuardian(subcommand: String) async throws {
        try await withZklock { zklock, _ in
            try await withDirectory { directory in
                _ = try await zklock.run(
                    [subcommand, "-v", "/x", "--"] + Self.script(in: directory),
                    onOutput: [
                        "ready": { pid in
                            let processes = [pid, try Zklock.guardian(of: pid)]
                            // Neither may react to the death of the other.
                            for signal in [SIGSTOP, SIGKILL] { for process in processes { kill(process, signal) } }
                        }
                    ])
                _ = try await StubbornCommand.waitForExit([Self.worker(in: directory)])
            }
        }
    }
}
