import Testing
import ZooKeeper
import ZooKeeperLocks

extension RestoredFixture {
    func checkKeptPath() async throws {
        try znode("/marked/kept")
        let keeper = try znode("/marked/kept/_keep-lock-2147483647").path
        try await client.semaphore("/marked/kept", permits: 2).withPermits(2, timeout: .zero) { _ in }

        // A change recognizes the child, and keeps it, because the servers may still list the path as a container.
        try await client.changePermits(of: "/marked/kept", to: 3)
        #expect(try await client.children("/marked/kept") == [String(NodePath(keeper).name)])
        try await client.semaphore("/marked/kept", permits: 3).withPermits(3, timeout: .zero) { _ in }
    }

    func checkMarkedContainers() async throws {
        for path in ["/marked", "/marked/once", "/marked/once/result"] { try znode(path) }
        #expect(try await client.runOnce("/marked/once").current() == Array("paid".utf8))
        #expect(try await client.removeRunOnceResults(under: "/marked", olderThan: .zero) == 1)

        // A marked parent counts as missing.
        #expect(try await client.update("/marked") { ($0 ?? [0]) + [7] } == [0, 7])
        #expect(try await client.exists("/marked/_keep-lock-2147483647") != nil)
    }
}
