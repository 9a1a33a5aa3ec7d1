import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@Suite(.lightweight) struct ChrootMistakeTests {
    @Test(arguments: [
        ("a:1/app,b:2/app", "a:1,b:2/app"), ("a:1/x/y, b:2/x/y,[::1]:3/x/y", "a:1,b:2,[::1]:3/x/y"),
        ("a:1,b:2/app,c:3", "a:1,b:2,c:3/app"), ("a:1/app b:2/app", "a:1,b:2/app"), ("a:1/,b:2", "a:1,b:2"),
        ("a:1/app/,b:2/app,", "a:1,b:2/app"), ("a:1/,b:2/app", "a:1,b:2/app"), ("a:1/app,b/app", "a:1,b:2181/app"),
    ])
    func missingChrootThatListsServersIsNotCreated(wrong: String, right: String) async throws {
        let ensemble = MemoryEnsemble()
        let errors = [
            await #expect(throws: ZooKeeperError.self) {
                try await ensemble.connect(MemoryEnsemble.testConfiguration.with(servers: wrong))
            },
            await #expect(throws: ZooKeeperError.self) {
                try await ensemble.createRoot(MemoryEnsemble.testConfiguration.with(servers: wrong))
            },
        ]
        for error in errors {
            #expect(error?.code == .chrootMissing)
            #expect(error?.detail.contains("'\(right)'") == true && error?.detail.contains("create-root") == false)
        }
        #expect(try await ensemble.with { try await $0.children(.root) } == ["zookeeper"])
    }

    @Test(arguments: ["/a,b", "/zk:2181/app", "/backup 12:30", "/team:a,env:b", "/app,"])
    func unusualChrootIsStillCreated(chroot: String) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.createRoot(MemoryEnsemble.testConfiguration.with(servers: "a:1" + chroot))
        #expect(try await ensemble.with { try await $0.exists(NodePath(chroot)) } != nil)
    }

    @Test func existingChrootThatListsServersIsUsedWithOneWarning() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { outside in
            try await outside.ensureExists(NodePath("/app,b:2/app"), mode: .persistent)
            let (configuration, lines) = (
                MemoryEnsemble.testConfiguration.with(servers: "a:1/app,b:2/app"), Recorder<String>()
            )
            try await ensemble.createRoot(configuration)
            let client = try await ensemble.connect(configuration.logging(to: lines))
            try await client.ensureExists(.root)
            try await client.create("/item")
            await client.close()
            #expect(try await outside.children("/app,b:2/app") == ["item"])
            await flushLog()
            #expect(lines.all.count { $0.hasPrefix("warning") && $0.contains("'a:1,b:2/app'") } == 1)
        }
    }

    @Test(arguments: [CreateMode.persistentSequential, .ephemeralSequential])
    func sequentialRootIsRejectedOnlyUnderChroot(mode: CreateMode) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.createRoot(MemoryEnsemble.testConfiguration.with(servers: "a:1/shop"))
        var transaction = Transaction()
        transaction.check(.root)
        transaction.create(.root, mode: mode)
        let client = try await ensemble.connect(MemoryEnsemble.testConfiguration.with(servers: "a:1/shop"))
        await expect(.invalidArgument) { try await client.create(.root, mode: mode) }
        let error = await #expect(throws: ZooKeeperError.self) { try await client.commit(transaction) }
        #expect(error?.code == .invalidArgument && error?.failedOperation == 1)
        let outside = try await ensemble.connect()
        #expect(try await outside.children(.root).sorted() == ["shop", "zookeeper"])
        try await outside.create(.root, mode: mode)
        try await outside.commit(transaction)
        #expect(try await outside.children(.root).count { Int($0) != nil } == 2)
        await outside.close()
        await client.close()
    }
}
