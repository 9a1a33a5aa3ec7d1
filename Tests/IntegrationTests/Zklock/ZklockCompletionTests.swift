import Testing
import ZooKeeper

/// Tab completion in bash with zklock's completion script loaded.
@Suite(.startsServers) struct ZklockCompletionTests {
    @Test func argumentsAfterDoubleDashAreCompletedAsACommand() async throws {
        try await SharedServer.withRoot { configuration in
            try await withDirectory { directory in
                let zklock = try Zklock(configuration)
                let bin = String(zklock.path.dropLast("/zklock".count))
                try await PseudoTerminal.with(zklock, environment: ["BIN=\(bin)", "DIR=\(directory)"]) { terminal in
                    terminal.enter(
                        "PATH=\"$BIN:$PATH\"; cd \"$DIR\"; eval \"$(zklock --generate-completion-script bash)\"")
                    terminal.enter("echo 'echo \"in-a-file $1\"' > some-script; chmod +x some-script; echo re\"\"ady")
                    try await terminal.waitForOutput("ready")
                    // Completes a file as the command, and again as its argument.
                    terminal.enter("zklock run /x -- ./some-s\t some-s\t")
                    try await terminal.waitForOutput("in-a-file some-script")
                    // Completes a command on the PATH.
                    terminal.enter("zklock run /x -- leader-ele\t --help")
                    try await terminal.waitForOutput("USAGE: leader-election")
                    // zklock's own options are still completed, and the ZooKeeper path is not treated as a file.
                    terminal.enter("zklock run --conflict-exit-c\t 7 /x -- echo co\"\"mplete")
                    try await terminal.waitForOutput("complete")
                    terminal.enter("zklock run --auth-file some-s\t /x -- true")
                    try await terminal.waitForOutput("some-script has no colon")
                }
            }
        }
    }
}
