import Testing
import ZooKeeper
import ZooKeeperLocks

/// Labels from other clients are displayed without letting their control characters reach the terminal.
@Suite(.startsServers) struct ZklockLabelTests {
    /// Contains a sequence that sets the window title, a colour change with a single-byte CSI, and a right-to-left
    /// override.
    private static let label = "nightly \u{1B}]0;owned\u{7}\u{9B}31m\u{202E}日本"
    private static let plain = "(nightly ?]0;owned??31m?日本)"

    private func withHolder(_ body: (Zklock) async throws -> Void) async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                var options = DistributedLock.Options()
                options.label = Self.label
                let lease = try await client.lock("/x", options: options).acquire()
                try await body(try Zklock(configuration))
                await lease.release()
            }
        }
    }

    private func isPlain(_ text: String) -> Bool {
        !["\u{1B}]", "\u{7}", "\u{9B}", "\u{202E}"].contains { text.unicodeScalars.contains($0.unicodeScalars) }
    }

    @Test func tablesAndMessagesReplaceControlCharacters() async throws {
        try await withHolder { zklock in
            let script = """
                "$ZKLOCK" ls /x; "$ZKLOCK" ls; "$ZKLOCK" watch /x | head -n 1
                "$ZKLOCK" run --timeout 4s /x -- true 2>&1; "$ZKLOCK" run --try /x -- true 2>&1
                "$ZKLOCK" wait --timeout 4s /x 2>&1; "$ZKLOCK" revoke /x 2>&1
                """
            for shell in ["bash", "dash"] {
                let text = try await Shell.run(shell, script, zklock)
                #expect(isPlain(text.output) && text.error == "", "\(text.output.debugDescription) \(text.error)")
                #expect(text.output.split(separator: Self.plain, omittingEmptySubsequences: false).count >= 6)
            }
        }
    }

    @Test func jsonOutputEscapesTheLabelLosslessly() async throws {
        try await withHolder { zklock in
            let line = try await zklock.run(["ls", "/x", "--json"])
            #expect(isPlain(line.output))
            #expect(line.output.contains(#""label":"nightly \u001b]0;owned\u0007\u009b31m\u202e日本""#), "\(line.output)")
        }
    }

    @Test func terminalOutputReplacesControlCharacters() async throws {
        try await withHolder { zklock in
            try await PseudoTerminal.with(zklock, environment: ["LC_ALL=C.UTF-8"]) { terminal in
                terminal.enter("\"$ZKLOCK\" run /x -- true")
                try await terminal.waitForOutput(Self.plain)
                terminal.type("\u{3}")
                terminal.enter("\"$ZKLOCK\" watch /x")
                try await terminal.waitForOutput(Self.plain, times: 2)
                #expect(isPlain(terminal.text), "\(terminal.text.debugDescription)")
            }
        }
    }
}
