import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// zklock inside the command of another zklock on the same lock.
@Suite(.startsServers) struct ZklockNestingTests {
    private static let two = "run --permits 2 /x"
    private static let fewer = "run --permits 2 --replacing 5 /x"
    private static let more = "run --permits 5 --replacing 2 /x"

    /// Runs each zklock inside the previous one. The last one has to include its command.
    private func nest(_ commands: [String]) async throws -> Zklock.RunResult {
        try await SharedServer.withRoot { configuration in
            let script = "timeout 60 " + commands.map { "\"$ZKLOCK\" \($0)" }.joined(separator: " -- ")
            return try await Shell.run("bash", script, Zklock(configuration))
        }
    }

    @Test(arguments: [
        [two, two, "\(two) -- echo ran"],
        [two, "run /y", two, "\(two) -- echo ran"],
        [fewer, fewer, "\(fewer) -- echo ran"],
        [more, more, "\(more) -- echo ran"],
        [two, "elect /x -- echo ran"],
        [two, "run --shared /x -- echo ran"],
        ["run /a/x", "run --servers \"$ZKLOCK_SERVERS/a\" /x -- echo ran"],
        ["run /x", "wait /x"],
        ["run --shared /x", "wait /x"],
        [two, two, "wait /x"],
    ])
    func unboundedWaitForAnEnclosingRunFails(commands: [String]) async throws {
        let ended = try await nest(commands)
        #expect(ended.status == 125 && ended.output == "", "\(ended.error)")
        #expect(ended.error.contains("would wait for itself"), "\(ended.error)")
    }

    @Test(arguments: [
        [two, "\(two) -- true"], [two, "wait /x"], ["run --shared /x", "wait --shared /x"],
        ["run /a/x", "run /b/x -- true"],
    ])
    func nestingThatFitsSucceeds(commands: [String]) async throws {
        let ended = try await nest(commands)
        #expect(ended.status == 0, "\(ended.error)")
    }

    @Test func permitInsideAnExclusiveLockFails() async throws {
        let ended = try await nest(["run /x", "\(Self.two) -- echo ran"])
        #expect(ended.status == 125 && ended.output == "", "\(ended.error)")
    }

    @Test func boundedWaitTimesOutAndNamesTheEnclosingRun() async throws {
        let ended = try await nest([Self.two, Self.two, "\(Self.two) --timeout 4s -- echo ran"])
        #expect(ended.status == 124 && ended.error.contains("would wait for itself"), "\(ended.error)")
    }

    @Test func tryFindsNoPermit() async throws {
        // `--try` allows two seconds to connect, which may not be enough on a busy machine.
        let attempts = "for n in 1 2 3 4 5; do \"$ZKLOCK\" \(Self.two) --try -- true; s=$?; [ $s = 125 ] || break; done"
        let ended = try await nest([Self.two, "\(Self.two) -- sh -c '\(attempts); exit $s'"])
        #expect(ended.status == 124, "\(ended.error)")
    }

    @Test func nestedRunWaitsForThePermitOfAnotherHolder() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let other = try await client.semaphore("/x", permits: 2).acquire()
                let run = ["run", "--permits", "2", "/x", "--"]
                let ended = try await zklock.run(
                    run + [zklock.path] + run + ["echo", "ran"],
                    onError: [
                        "waiting for": { _ in
                            // Wait out the one-second grace period after which a run blocked by an enclosing run would
                            // fail.
                            try await Task.sleep(for: .seconds(1))
                            await other.release()
                        }
                    ])
                #expect(ended.status == 0 && ended.output == "ran\n", "\(ended.error)")
            }
        }
    }

    @Test func nestedRunBehindAWaiterForAllPermitsFails() async throws {
        try await SharedServer.withRoot { configuration in
            let script = """
                "$ZKLOCK" change --permits 3 --timeout 1m /x &
                until [ "$("$ZKLOCK" ls --json /x | wc -l)" = 2 ]; do :; done
                "$ZKLOCK" \(Self.two) -- echo ran
                """
            let ended = try await Shell.run(
                "bash",
                "timeout 60 \"$ZKLOCK\" \(Self.two) -- bash -c '\(script)'",
                Zklock(configuration))
            #expect(ended.status == 125 && ended.error.contains("no permit can be granted"), "\(ended.error)")
        }
    }
}
