import Testing
import ZooKeeper
import ZooKeeperLocks

/// zklock as the first process of a container, to which the kernel delivers only the signals that it handles.
@Suite(.startsServers) struct ZklockContainerTests {
    private static let container = "unshare --user --map-root-user --pid --fork --kill-child --mount-proc"

    @Test(
        .enabled("this machine does not allow user and PID namespaces") {
            try await Shell.run("sh", "\(container) true", Zklock(.quiet("127.0.0.1:1"))).status == 0
        }, arguments: ["wait /x", "watch /x", "ls /x", "doctor", "run /x -- true", "job show /x"])
    func commandStopsOnSIGTERM(command: String) async throws {
        try await withDirectory { directory in
            // Opening the pipe returns once zklock has begun to read its credential, which never arrives.
            let script = """
                mkfifo '\(directory)/auth'
                ZKLOCK_AUTH_FILE='\(directory)/auth' timeout -s KILL 20 \(Self.container) "$ZKLOCK" \(command) &
                exec 3>'\(directory)/auth'
                pkill -TERM -P "$(pgrep -P $!)"
                wait $!
                """
            let result = try await Shell.run("sh", script, Zklock(.quiet("127.0.0.1:1")))
            #expect(result.status == 143, "\(result)")
        }
    }
}
