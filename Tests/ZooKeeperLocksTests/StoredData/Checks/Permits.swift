import Testing
import ZooKeeper
import ZooKeeperLocks

extension RestoredFixture {
    func checkSemaphore() async throws {
        let queue = try await queue("/semaphore", labels: ["takes 2", "takes 1", "takes 12"], permits: 12)
        #expect(queue.entries.map(\.claim) == [.permits(2), .permits(1), .permits(12)])
        #expect(queue.holders.count == 2)
        try await expectPermits(12, at: "/semaphore")
    }

    func checkChangedPermits() async throws { try await expectPermits(9, at: "/changed/semaphore") }

    private func expectPermits(_ count: Int, at path: String) async throws {
        try znode(path)
        let other = try client.semaphore(path, permits: 5)
        await #expect(throws: LockError.permitsDisagree(other.path, expected: 5, found: count)) {
            try await other.tryAcquire()
        }
    }

    func checkReserve() async throws {
        let labels = ["set aside until the path is changed to fewer than 7 permits", "new"]
        let queue = try await queue("/reduced", labels: labels, permits: 7)
        #expect(queue.entries.map(\.claim) == [.permits(4), .permits(1)])
        try await writer.delete(#require(queue.entries.last).node)
        try await expectReserveOfFourInSeven(at: "/reduced")
    }

    func checkRenewedPath() async throws {
        let labels = ["reserved until zklock change sets 3 permits, or restores 7"]
        #expect(try await queue("/renewed", labels: labels, permits: 7).holder?.claim == .permits(4))
        try await expectReserveOfFourInSeven(at: "/renewed")
    }

    private func expectReserveOfFourInSeven(at path: String) async throws {
        let reserve = try await client.children(NodePath(path))
        #expect(try await client.semaphore(path, permits: 7).tryAcquire(permits: 4) == nil)

        // A client that reduces the permits uses the stored reserve, instead of adding its own.
        let lease = try await client.semaphore(path, permits: 3, replacing: 7).tryAcquire(permits: 3)
        await lease?.release()
        try #require(lease != nil)
        try #require(try await client.children(NodePath(path)) == reserve)

        try await client.changePermits(of: path, to: 3)
        #expect(try await client.children(NodePath(path)) == ["_keep-lock-2147483647"])
    }

    func checkRecursiveChange() async throws {
        try znode("/tenants/%permits")
        // A new semaphore has its previous number, unless that was changed to its new one.
        #expect(try await permitsOfNewSemaphore("/tenants/changed", 3, replacing: 7) == 3)
        #expect(try await permitsOfNewSemaphore("/tenants/other-previous", 3, replacing: 8) == 8)
        #expect(try await permitsOfNewSemaphore("/tenants/other-new", 4, replacing: 7) == 7)
    }

    private func permitsOfNewSemaphore(_ path: String, _ permits: Int, replacing previous: Int) async throws -> Int? {
        try await client.semaphore(path, permits: permits, replacing: previous).withPermits { lease in
            try await client.queue(of: lease.path).permits
        }
    }
}
