import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension RestoredFixture {
    func checkKeyPaths() async throws {
        let keys = ["order-17_a.b~", "a/b é%", ".."]
        #expect(try children(of: "/keys").map { KeyedLock.key(of: try NodePath($0)) } == keys)

        let lock = try client.keyedLock("/keys")
        for key in keys {
            let holder = try #require(try await queue(lock.path(of: key).string, labels: ["key"]).holder)
            #expect(try await lock.tryAcquire(key) == nil)
            try await writer.delete(holder.node)
        }

        // A client deletes only those key paths whose data it recognizes, and has done so when it is closed.
        try await ensemble.with(client.configuration) { other in
            for key in keys { try await other.keyedLock("/keys").withLock(key) { _ in } }
        }
        #expect(try await client.children(lock.path) == [])
    }

    func checkKeyAnchor() async throws {
        try znode("/keys/%acl-0")
        // A search without the login does not report the anchor as unreadable.
        #expect(try await client.deadlocks(under: NodePath("/keys")).unreadable == [])

        // The recorded path is open, so a private lock needs the upgrade step.
        let error = await #expect(throws: LockError.self) { try await anchors(afterLockingWith: [.creator]) }
        #expect(error?.session?.code == .invalidACL)
        try await writer.setACL([.creator, .readable], of: "/keys")

        // A sweep does not mistake the anchor for an unused key.
        #expect(try await anchors(afterLockingWith: [.creator]) == ["%acl-0"])
    }

    private func anchors(afterLockingWith acl: [ACL]) async throws -> [String] {
        var options = KeyedLock.Options()
        options.acl = acl
        try await ensemble.with(writer.configuration) { other in
            try await other.keyedLock("/keys", options: options).withLock("order-17") { _ in }
        }
        return try await client.children(NodePath("/keys"))
    }
}
