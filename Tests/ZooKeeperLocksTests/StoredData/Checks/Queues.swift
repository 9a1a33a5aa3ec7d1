import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

extension RestoredFixture {
    /// Reads a queue, and compares each entry with its recorded znode. The other children are not checked.
    @discardableResult func queue(_ path: String, labels: [String], permits: Int? = nil) async throws -> QueueSnapshot {
        try znode(path)
        let queue = try await client.queue(of: NodePath(path))
        #expect(queue.entries.map(\.owner?.label) == labels, "\(path)")
        #expect(queue.permits == permits, "\(path)")
        for entry in queue.entries {
            let znode = try znode(entry.node.string)
            let owner = try znode.written(Written.Owner.self).value
            #expect(entry.owner == owner)
            #expect(entry.revocation == owner.revocation)
            #expect(entry.identifier == nil)
            #expect(entry.version == znode.version)
        }
        return queue
    }

    func checkLock() async throws {
        let queue = try await queue("/lock", labels: ["holder \"é\"", "kazoo", "goZookeeper", "turns"])
        #expect(queue.entries.map(\.claim) == [.exclusive, .exclusive, .exclusive, .exclusive])
        #expect(queue.entries.map(\.naming) == [.curator, .kazoo, .goZookeeper, .curator])
        #expect(queue.holder?.owner?.host == "recorder")
        #expect(queue.holder?.owner?.payload == [0, 1, 254, 255])
        #expect(queue.holder?.revocation?.reason == "maintenance")
        #expect(queue.entries.last?.owner?.takesTurns == true)
        // This time is known only from the last head in the path's data.
        #expect(queue.holdingSince != nil)
        #expect(try await client.lock("/lock").tryAcquire() == nil)
    }

    func checkWitnesses() async throws {
        let queue = try await queue("/lock", labels: ["holder", "kazoo"])
        #expect(queue.others == [])
        let witnesses = children(of: "/lock").filter { $0.hasPrefix("/lock/_w_") }
        #expect(witnesses.count == queue.entries.count)

        // Each witness blocks the lock without its contender.
        for entry in queue.entries { try await writer.delete(entry.node) }
        for witness in witnesses {
            #expect(try await client.lock("/lock").tryAcquire() == nil)
            try await writer.delete(znode(witness).path)
        }
        #expect(try await client.lock("/lock").withLockIfAvailable { _ in true } == true)
    }

    func checkReadWriteLock() async throws {
        let queue = try await queue("/read-write", labels: ["downgraded", "reader", "writer", "kazoo reader"])
        #expect(queue.entries.map(\.claim) == [.read, .read, .write, .read])
        #expect(queue.entries.map(\.naming) == [.curator, .curator, .curator, .kazoo])
        #expect(queue.holders.count == 2)
        #expect(try await client.readWriteLock("/read-write").readLock.tryAcquire() == nil)
    }

    func checkLinkedQueues() async throws {
        try znode("/linked")
        for child in children(of: "/linked/a") + children(of: "/linked/b") { try znode(child) }
        let busy = try await queue("/linked/a", labels: ["holder", "multi"])
        #expect(try await queue("/linked/b", labels: ["multi"]).holder?.awaitedLock == busy.path)
    }

    func checkMultiLock() async throws {
        for path in ["/multi/a", "/multi/b"] {
            #expect(try await queue(path, labels: ["multi"]).holder?.claim == .exclusive)
            #expect(try await client.multiLock([path, "/multi/free"]).tryAcquire() == nil)
        }
    }

    func checkElection() async throws {
        let queue = try await queue("/election", labels: ["leader", "follower"])
        let leader = try #require(try await client.election("/election").leader())
        #expect(leader.node == queue.holder?.node)
        #expect(leader.owner == queue.holder?.owner)
        #expect(leader.label == "leader")
        #expect(leader.data == Array("leader:8080".utf8))
    }

    /// A new instance respects the recorded count, and asks the recorded one for its last shard.
    func checkShards() async throws {
        try znode("/shards")
        try znode("/shards/%assignment")
        for name in ["%members", "0", "1"] {
            _ = try await queue("/shards/\(name)", labels: ["web-2"])
            for node in children(of: "/shards/\(name)") { try znode(node) }
        }
        let error = await #expect(throws: LockError.self) {
            try await client.shards("/shards", count: 3).run { _, _ in }
        }
        #expect(error?.session?.detail.contains("use 2") == true)
        let instance = Task { try await client.shards("/shards", count: 2).run { _, _ in } }
        try await waitUntil { try await client.queue(of: "/shards/1").holder?.owner?.revocation != nil }
        #expect(try await client.queue(of: "/shards/0").entries.count == 1)
        instance.cancel()
        try await instance.value
    }

    func checkNestedLocks() async throws {
        let first = try await queue("/nested/a", labels: ["outer", "inner"])
        let second = try await queue("/nested/b", labels: ["outer", "inner"])
        #expect(first.waiting.first?.owner?.holding == second.holders.map(\.node))
        #expect(second.waiting.first?.owner?.holding == first.holders.map(\.node))
        let report = try await client.deadlocks(under: NodePath("/nested"))
        #expect(report.deadlocks.map(\.waits.count) == [2])
    }

    func checkRenewalMarker() async throws {
        let queue = try await queue("/renewing", labels: ["leader", "renewing the path"])
        let election = try client.election("/renewing")
        let leader = try #require(try await election.leader())
        #expect(leader.node == queue.holder?.node)
        // The marker is then first in the queue, but is no candidate.
        try await writer.delete(leader.node)
        #expect(try await election.leader() == nil)
    }
}
