import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// Calls that answer where others throw `noNode` and `nodeExists`, also when an answer of the servers is lost.
@Suite(.light) struct NodeAnswerTests {
    private let ensemble = MemoryEnsemble()

    @Test func whatIsMissingIsNoError() async throws {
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

    @Test func whatIsThereIsNotCreatedOnceMore() async throws {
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

    @Test func dataIsWrittenWhetherOrNotThereIsAZnode() async throws {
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

    /// Servers remove a container after its last child, and its data with it.
    @Test func whatIsMadeForDataStays() async throws {
        let ensemble = MemoryEnsemble(containerCheckInterval: .milliseconds(1))
        try await ensemble.with { client in
            let (shop, colour) = (try NodePath("/settings/shop"), try NodePath("/settings/shop/colour"))
            try await client.setOrCreate(colour, data: [1])
            try await client.setOrCreate(shop, data: [2])
            // When the container is gone, the others have been looked at, too.
            let (container, child) = (try NodePath("/locks"), try NodePath("/locks/1"))
            try await client.ensureExists(child, mode: .container)
            for path in [colour, child] { try await client.delete(path) }
            while try await client.exists(container) != nil { await Task.yield() }
            #expect(try await client.get(shop).data == [2])
        }
    }

    @Test func noUpdateGetsLost() async throws {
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

    @Test func whatAnUpdateThrowsComesThroughAndNothingIsWritten() async throws {
        struct Unreadable: Error {}
        try await ensemble.with { client in
            let path = try NodePath("/count")
            await #expect(throws: Unreadable.self) { try await client.update(path) { _ in throw Unreadable() } }
            #expect(try await client.exists(path) == nil)
        }
    }

    // MARK: Lost answers

    @Test func aDeletionWhoseAnswerIsLostHasSucceeded() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await client.create(path)
            try await ensemble.dropNextReply(of: client)
            try await client.deleteIfExists(path)
            #expect(try await client.exists(path) == nil)
        }
    }

    /// Somebody takes the place at once: that znode is not the one that was to be deleted.
    @Test func aDeletionWhoseAnswerIsLostLeavesTheNextZnodeAlone() async throws {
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

    @Test func whatIsStillThereAfterALostAnswerIsToldAsUnknown() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await client.create(path)
            try await client.create(path.appending("b"))
            // The servers refuse, and nobody hears of it.
            try await ensemble.dropNextReply(of: client)
            let error = await #expect(throws: ZooKeeperError.self) { try await client.deleteIfExists(path) }
            #expect(error?.outcomeIsUnknown == true)
        }
    }

    @Test func dataWhoseAnswerIsLostIsWrittenOnce() async throws {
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

    /// Nobody can tell whose it is, so neither answer would be right.
    @Test func aCreationWhoseAnswerIsLostIsUnknown() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await ensemble.dropNextReply(of: client)
            let error = await #expect(throws: ZooKeeperError.self) { try await client.createIfMissing(path) }
            #expect(error?.outcomeIsUnknown == true)
            #expect(try await client.createIfMissing(path) == false)
        }
    }

    @Test func parentsAreMadeThroughALostConnection() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await ensemble.dropNextReply(of: client)
            try await client.ensureExists(path)
            #expect(try await client.exists(path) != nil)
        }
    }

    @Test func anUpdateWhoseAnswerIsLostIsNotMadeTwice() async throws {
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

    /// The version shows that nothing was written, so it is tried again, and then the refusal arrives.
    @Test func anUpdateThatWasNotMadeIsTriedAgain() async throws {
        try await ensemble.with { client in
            let path = try NodePath("/count")
            try await client.create(path, data: [1], acl: [.readable])
            try await ensemble.dropNextReply(of: client)
            await expect(.notAuthorized) { try await client.update(path) { [($0?.first ?? 0) + 1] } }
        }
    }
}
