import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Whether `--once-per` completes its period if a signal reaches the work that `--wait-for-all` waits for.
@Suite(.startsServers) struct ZklockBackgroundWorkTests {
    /// A period that starts at the Unix epoch and cannot end during a test.
    private static let once: [String] = ["run", "--once-per", "36500d", "--wait-for-all"]

    /// A command that exits with 0 and leaves a worker behind.
    ///
    /// - Parameter setup: Perl code with which the worker installs its signal handlers.
    private static func command(setup: String) -> [String] {
        // The command exits only when the worker has closed its output, by which time the handlers are installed.
        ["sh", "-c", #"ready=$(perl -e "$0" &)"#, "\(setup); close STDOUT; sleep 1 for 1..600"]
    }

    /// Runs that command, and calls `interrupt` once it has exited.
    private func run(
        _ zklock: Zklock, options: [String] = [], setup: String = "", interrupt: @escaping Zklock.Reaction
    ) async throws -> Zklock.RunResult {
        try await zklock.run(
            Self.once + options + ["-v", "/x", "--"] + Self.command(setup: setup),
            onError: ["waiting for the processes": interrupt])
    }

    private func expectRepeat(after ended: Zklock.RunResult, _ zklock: Zklock, _ client: ZooKeeperClient) async throws {
        #expect(ended.status == 0 && ended.error.contains("has not succeeded"), "\(ended)")
        #expect(try await client.lastRun(ofJobAt: "/x")?.outcome == .failed)
        #expect(try await zklock.run(Self.once + ["/x", "--", "echo", "ran"]).output == "ran\n")
    }

    @Test(arguments: [(SIGTERM, ""), (SIGTERM, "$SIG{TERM} = sub { exit 0 }"), (SIGUSR1, "")])
    func periodRunsAgainAfterASignalEndedItsWorker(signal: Int32, setup: String) async throws {
        try await withZklock { zklock, client in
            let ended = try await run(zklock, setup: setup) { kill($0, signal) }
            try await expectRepeat(after: ended, zklock, client)
        }
    }

    @Test(arguments: [false, true])
    func messageAfterSIGINTNamesTheWorkerInsteadOfTheExitedCommand(followsSIGTERM: Bool) async throws {
        // A background process ignores SIGINT unless it installs a handler, so zklock then sends SIGTERM.
        let afterSIGTERM = followsSIGTERM ? #"$SIG{INT} = sub { exit }; print STDERR "got TERM\n""# : "exit"
        let setup = "$SIG{TERM} = sub { \(afterSIGTERM) }"
        try await withZklock { zklock, _ in
            let ended = try await zklock.run(
                Self.once + ["-v", "/x", "--"] + Self.command(setup: setup),
                onError: [
                    "waiting for the processes": { kill($0, followsSIGTERM ? SIGTERM : SIGINT) },
                    "got TERM": { kill($0, SIGINT) },
                ])
            #expect(ended.error.contains("may not have finished"), "\(ended)")
            #expect(!ended.error.contains("was killed"), "\(ended)")
        }
    }

    @Test(arguments: ["TERM", "USR2"]) func periodRunsAgainAfterARevocationEndedItsWorker(signal: String) async throws {
        try await withZklock { zklock, client in
            let ended = try await run(zklock, options: ["--signal", signal], setup: "$SIG{USR2} = sub { exit 0 }") {
                _ in try await zklock.check("revoke /x")
            }
            try await expectRepeat(after: ended, zklock, client)
        }
    }

    @Test func workerThatHandlesAnotherSignalAndSucceedsCompletesThePeriod() async throws {
        try await withZklock { zklock, client in
            let ended = try await run(zklock, setup: "$SIG{USR1} = sub { exit 0 }") { kill($0, SIGUSR1) }
            #expect(ended.status == 0 && !ended.error.contains("has not succeeded"), "\(ended)")
            #expect(try await client.lastRun(ofJobAt: "/x")?.outcome == .succeeded)
        }
    }

    @Test(arguments: ["exit 3", "exec sh -c 'kill $$'"])
    func commandThatSucceedsCompletesThePeriodHoweverItsHelperEnds(ending: String) async throws {
        try await withZklock { zklock, client in
            // The helper ends once it is an orphan, so that its status reaches zklock.
            let script = "(while kill -0 $$ 2>/dev/null; do sleep 0.02; done; \(ending)) &"
            let ended = try await zklock.run(Self.once + ["/x", "--", "sh", "-c", script])
            #expect(ended.status == 0 && ended.error == "", "\(ended)")
            #expect(try await client.lastRun(ofJobAt: "/x")?.outcome == .succeeded)
        }
    }

    /// The idle processes prolong the search of `/proc`.
    @Test func cleanupThatAWorkerStartsAfterTheSignalIsNotSignalled() async throws {
        let setup = """
            for (1..500) { next if fork; close STDOUT; sleep 600; exit }
            $SIG{TERM} = sub { $stop = 1 }; close STDOUT; sleep 1 until $stop;
            system "setsid", "sleep", "1"; print STDERR "cleanup ended with $?\\n"; exit
            """
        try await withZklock { zklock, _ in
            let ended = try await run(zklock, setup: setup) { kill($0, SIGTERM) }
            #expect(ended.error.contains("cleanup ended with 0"), "\(ended)")
        }
    }
}
