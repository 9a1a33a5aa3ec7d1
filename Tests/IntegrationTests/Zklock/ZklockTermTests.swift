import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// How a term of `zklock elect` ends, and whether another one follows.
@Suite(.weighty) struct ZklockTermTests {
    @Test func nothingOfARevokedLeaderRunsInTheNextTerm() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                // The helper ends with the directory, whatever becomes of the test.
                let script = """
                    cd '\(directory)'
                    [ -e helper ] && { kill -0 $(cat helper) && echo alive || echo gone; exit 3; }
                    trap '' TERM
                    while [ -d '\(directory)' ]; do sleep 0.02; done > /dev/null 2>&1 &
                    echo $! > helper
                    trap 'exit 0' TERM
                    echo ready
                    while :; do sleep 0.02; done
                    """
                let ended = try await zklock.run(["elect", "--kill-after", "100ms", "/x", "--", "bash", "-c", script]) {
                    _ in _ = try await zklock.run(["revoke", "/x"])
                }
                #expect(ended.status == 3 && ended.output == "ready\ngone\n", "\(ended.output) \(ended.error)")
            }
        }
    }
}
