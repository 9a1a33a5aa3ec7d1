import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests that a client without the `read` permission on the ensemble's root, or on its chroot, can still do everything
/// else that the ACLs allow.
@Suite(.lightweight) struct UnreadableRootTests {
    @Test(arguments: ["memory:2181", "memory:2181/app"], [false, true])
    func clientsConnectAndTakeLocks(servers: String, existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        var annConfiguration = MemoryEnsemble.testConfiguration
        annConfiguration.credentials = [.digest(user: "ann", password: "secret")]
        try await ensemble.with(annConfiguration) { ann in
            let root = try NodePath(servers == "memory:2181" ? "/" : "/app")
            try await ann.ensureExists(root)
            try await ann.create(root.appending("open"))
            try await ann.setACL([.creator], of: root)
        }
        var configuration = MemoryEnsemble.testConfiguration
        configuration.servers = servers
        configuration.connectTimeout = .seconds(5)
        try await ensemble.with(configuration) { client in
            await expect(.notAuthorized) { try await client.children(.root) }
            let lock = try client.lock("/open/lock")
            try await lock.withLock { try await $0.proveHeld() }
            // The client must also accept a replacement session without being able to read the root.
            let states = client.states
            try await ensemble.expireSession(of: client)
            _ = await first(of: states) { $0 == .expired }
            _ = await first(of: states) { $0 == .connected }
            try await lock.withLock { try await $0.proveHeld() }
        }
    }

    @Test(arguments: [false, true]) func missingChrootIsStillDetected(existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        var configuration = MemoryEnsemble.testConfiguration
        configuration.servers = "memory:2181/app"
        await expect(.chrootMissing) { try await ensemble.connect(configuration) }
    }
}
