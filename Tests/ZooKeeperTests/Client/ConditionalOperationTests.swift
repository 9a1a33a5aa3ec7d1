import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// The methods that return normally instead of throwing `noNode` or `nodeExists`, including their behaviour when a
/// response is lost.
@Suite(.lightweight) struct ConditionalOperationTests {
    private let ensemble = MemoryEnsemble()

    @Test func ifExistsMethodsDoNotThrowForMissingZnode() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            #expect(try await client.getIfExists(path) == nil)
            #expect(try await client.childrenIfExists(path) == nil)
            try await client.deleteIfExists(path)
            try await client.create(path, data: [1])
            #expect(try await client.getIfExists(path)?.data == [1])
            #expect(try await client.childrenIfExists(path) == [])
            await expect(.badVersion) { try await client.deleteIfExists(path, version: 3) }
            try await client.deleteIfExists(path, version: 0)
            #expect(try await client.exists(path) == nil)
        }
    }

    @Test func createIfMissingLeavesExistingZnodeUnchanged() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a/b/c")
            #expect(try await client.createIfMissing(path, data: [1]))
            #expect(try await client.createIfMissing(path, data: [2]) == false)
            #expect(try await client.get(path).data == [1])
            await expect(.invalidArgument) {
                try await client.createIfMissing(path, mode: .persistentSequential)
            }
        }
    }

    @Test func setOrCreateWritesMissingAndExistingZnodes() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/settings/colour")
            try await client.setOrCreate(path, data: [1])
            #expect(try await client.get(path).data == [1])
            try await client.setOrCreate(path, data: [2])
            let (data, stat) = try await client.get(path)
            #expect(data == [2])
            #expect(stat.version == 1)
        }
    }

    /// Parents must not be containers, because the servers delete a container and its data after its last child.
    @Test func setOrCreateCreatesPersistentParents() async throws {
        let ensemble = MemoryEnsemble(containerCheckInterval: .milliseconds(1))
        try await ensemble.with { client in
            let (shop, colour) = (try NodePath("/settings/shop"), try NodePath("/settings/shop/colour"))
            try await client.setOrCreate(colour, data: [1])
            try await client.setOrCreate(shop, data: [2])
            // Once this container has been deleted, the server's container check has also visited the other znodes.
            let (container, child) = (try NodePath("/locks"), try NodePath("/locks/1"))
            try await client.ensureExists(child, mode: .container)
            for path in [colour, child] { try await client.delete(path) }
            try await waitUntil { try await client.exists(container) == nil }
            #expect(try await client.get(shop).data == [2])
        }
    }

    @Test func concurrentUpdatesAreAllApplied() async throws {
        let path = try NodePath("/count")
        try await withThrowingTaskGroup { group in
            for _ in 0..<4 {
                group.addTask {
                    try await ensemble.with { client in
                        for _ in 0..<25 { try await client.update(path) { [($0?.first ?? 0) + 1] } }
                    }
                }
            }
            try await group.waitForAll()
        }
        let count = try await ensemble.with { client in try await client.get(path).data }
        #expect(count == [100])
    }

    @Test func updateRethrowsClosureErrorWithoutWriting() async throws {
        struct Unreadable: Error {}
        try await ensemble.with { client in
            let path = try NodePath("/count")
            await #expect(throws: Unreadable.self) { try await client.update(path) { _ in throw Unreadable() } }
            #expect(try await client.exists(path) == nil)
        }
    }

    // MARK: Lost responses

    @Test func deleteIfExistsSucceedsAfterLostResponse() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await client.create(path)
            try await ensemble.dropNextReply(of: client)
            try await client.deleteIfExists(path)
            #expect(try await client.exists(path) == nil)
        }
    }

    /// Another client recreates the znode immediately, so retrying the delete would remove the wrong znode.
    @Test func deleteIfExistsKeepsRecreatedZnodeAfterLostResponse() async throws {
        try await ensemble.with { client in
            try await ensemble.with { other in
                let path = try NodePath("/a")
                try await other.create(path)
                let watch = try await other.getAndWatch(path).watch
                let successor = Task {
                    _ = try await watch.event()
                    try await other.create(path, data: [2])
                }
                try await ensemble.dropNextReply(of: client)
                do throws(ZooKeeperError) {
                    try await client.deleteIfExists(path)
                } catch {
                    #expect(error.outcomeIsUnknown)
                }
                try await successor.value
                #expect(try await client.get(path).data == [2])
            }
        }
    }

    @Test func deleteIfExistsReportsUnknownOutcomeIfZnodeRemains() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await client.create(path)
            try await client.create(path.appending("b"))
            // The server rejects the delete, but the client never receives that response.
            try await ensemble.dropNextReply(of: client)
            let error = await #expect(throws: ZooKeeperError.self) { try await client.deleteIfExists(path) }
            #expect(error?.outcomeIsUnknown == true)
        }
    }

    @Test func setOrCreateWritesOnceAfterLostResponse() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await client.create(path)
            try await ensemble.dropNextReply(of: client)
            try await client.setOrCreate(path, data: [2])
            let (data, stat) = try await client.get(path)
            #expect(data == [2])
            #expect(stat.version == 1)
        }
    }

    /// The client cannot determine who created the znode, so it can return neither `true` nor `false`.
    @Test func createIfMissingReportsUnknownOutcomeAfterLostResponse() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await ensemble.dropNextReply(of: client)
            let error = await #expect(throws: ZooKeeperError.self) { try await client.createIfMissing(path) }
            #expect(error?.outcomeIsUnknown == true)
            #expect(try await client.createIfMissing(path) == false)
        }
    }

    @Test func ensureExistsSucceedsAfterLostResponse() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await ensemble.dropNextReply(of: client)
            try await client.ensureExists(path)
            #expect(try await client.exists(path) != nil)
        }
    }

    @Test func updateIsNotAppliedTwiceAfterLostResponse() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/count")
            try await client.create(path, data: [1])
            try await ensemble.dropNextReply(of: client)
            let error = await #expect(throws: ZooKeeperError.self) {
                try await client.update(path) { [($0?.first ?? 0) + 1] }
            }
            #expect(error?.outcomeIsUnknown == true)
            #expect(try await client.get(path).data == [2])
        }
    }

    /// The unchanged version shows that nothing was written, so the client retries and then receives the rejection.
    @Test func unappliedUpdateIsRetriedAfterLostResponse() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/count")
            try await client.create(path, data: [1], acl: [.readable])
            try await ensemble.dropNextReply(of: client)
            await expect(.notAuthorized) { try await client.update(path) { [($0?.first ?? 0) + 1] } }
        }
    }
}
