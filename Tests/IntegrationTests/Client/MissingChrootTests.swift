import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

@Suite(.startsServers) struct MissingChrootTests {
    /// The parent of the first chroot exists, so a single request could create it.
    @Test(arguments: [("/app,127.0.0.1:1", "only once"), ("/apps/misspelt", "does not exist")])
    func backgroundClientExplainsChrootAndCreatesNothing(suffix: String, advice: String) async throws {
        try await SharedServer.withRoot { configuration in
            let client = try ZooKeeperClient(.quiet(configuration.servers + suffix))
            let calls: [@Sendable () async throws -> Void] = [
                { try await client.lock("/stock").withLock { _ in } },
                { try await client.ensureExists(NodePath("/stock")) },
                { try await client.checkReadiness(timeout: .seconds(30)) },
            ]
            for call in calls {
                let text = "\(await #expect(throws: (any Error).self) { try await call() } as Any)"
                #expect(text.contains(advice) && !text.contains("deleted"), "\(text)")
            }
            await client.close()
            #expect(try await ZooKeeperClient.with(configuration) { try await $0.children(.root) } == [])
        }
    }

    @Test func zklockUsesChrootThatListsServersOnlyIfItExists() async throws {
        try await SharedServer.withRoot { configuration in
            let chroot = "/app,127.0.0.1:1/app"
            let zklock = try Zklock(.quiet(configuration.servers + chroot))
            let commands = [["create-root"], ["run", "/deploy", "--", "true"], ["doctor"]]
            for status: Int32 in [125, 0] {
                for command in commands {
                    let ended = try await zklock.run(command)
                    #expect(ended.status == status && (ended.error + ended.output).contains("only once"), "\(ended)")
                }
                try await ZooKeeperClient.with(configuration) {
                    try await $0.ensureExists(NodePath(chroot), mode: .persistent)
                }
            }
        }
    }
}
