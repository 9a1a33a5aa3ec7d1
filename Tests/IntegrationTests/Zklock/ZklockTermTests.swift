import FoundationEssentials
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// How a term of `zklock elect` ends, and whether another one follows.
@Suite(.startsServers) struct ZklockTermTests {
    @Test(arguments: [0, 1] as [Int32])
    func commandThatExitsImmediatelyHasOneTerm(status: Int32) async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await Zklock(configuration).run([
                "elect", "/x", "--", "sh", "-c", "echo ran; exit \(status)",
            ])
            #expect(ended.status == status && ended.output == "ran\n", "\(ended.error)")
        }
    }

    @Test func revokedLeadersProcessesExitBeforeTheNextTerm() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                // The helper exits when the directory is deleted, even if the test fails.
                let script = """
                    cd '\(directory)'
                    [ -e helper ] && { kill -0 $(cat helper) && echo alive || echo gone; exit 3; }
                    trap 'exit 0' TERM
                    (
                        trap 'sleep 0.5; exit' TERM
                        echo $BASHPID > helper
                        echo ready
                        while [ -d '\(directory)' ]; do sleep 0.02; done
                    ) &
                    while :; do sleep 0.02; done
                    """
                let ended = try await zklock.run(["elect", "--kill-after", "100ms", "/x", "--", "bash", "-c", script]) {
                    _ in _ = try await zklock.run(["revoke", "/x"])
                }
                #expect(ended.status == 3 && ended.output == "ready\ngone\n", "\(ended.output) \(ended.error)")
            }
        }
    }

    @Test(arguments: ["", "system 'stty', 'sane'"])
    func ctrlCEndsTheCandidacyOfALeaderThatIsSteppingDown(whenAsked: String) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let script = """
                    mkdir '\(directory)/first-term' or exit 3;
                    $SIG{TERM} = sub { \(whenAsked); print "stepping down\\n" };
                    print "begun\\n";
                    select undef, undef, undef, 0.02 while -d '\(directory)';
                    """
                try Data(script.utf8).write(to: URL(filePath: "\(directory)/script"))
                try await PseudoTerminal.with(zklock) { terminal in
                    terminal.enter("\"$ZKLOCK\" elect /x -- perl \(directory)/script")
                    try await terminal.waitForOutput("begun")
                    _ = try await zklock.run(["revoke", "/x"])
                    try await terminal.waitForOutput("stepping down")
                    terminal.type("\u{3}")
                    terminal.enter("echo status $?, fin\"\"ished")
                    try await terminal.waitForOutput(", finished")
                    #expect(terminal.text.contains("status 130, finished"), "\(terminal.text)")
                }
            }
        }
    }

    /// `timeout` ignores SIGTTOU, so zklock would not detect that the child of `timeout` needs the terminal.
    @Test(arguments: ["", "timeout --foreground 600"])
    func deposedLeaderCanStillResetTheTerminal(wrapper: String) async throws {
        try await SharedServer.withRoot { configuration in
            try await PseudoTerminal.with(try Zklock(configuration)) { terminal in
                let script =
                    #"trap "trap \"\" TERM; stty sane && echo ti""dy; exit" TERM; echo be""gun; while :; do sleep 0.02; done"#
                terminal.enter("\"$ZKLOCK\" elect --kill-after 6s /x -- \(wrapper) bash -c '\(script)'")
                try await terminal.waitForOutput("begun")
                try await ZooKeeperClient.with(configuration) { client in
                    try await client.delete(try #require(try await client.queue(of: NodePath("/x")).holder).node)
                }
                try await terminal.waitForOutput("begun", times: 2)
                #expect(terminal.text.contains("tidy"), "\(terminal.text)")
            }
        }
    }
}
