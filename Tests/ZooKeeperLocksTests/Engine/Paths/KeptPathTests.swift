import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Tests that the servers do not delete what an application has written to a container of a recipe.
@Suite(.lightweight) struct KeptPathTests {
    enum Write: CaseIterable {
        case set, transaction, setOrCreate, update, ensureExistsAndSet, createIfMissingAndSet

        func store(at path: String, on client: ZooKeeperClient) async throws {
            switch self {
            case .set: break
            case .transaction:
                var transaction = Transaction()
                try transaction.set(path, data: [7])
                try await client.commit(transaction)
                return
            case .setOrCreate: return try await client.setOrCreate(path, data: [7])
            case .update:
                try await client.update(path) { _ in [7] }
                return
            case .ensureExistsAndSet: try await client.ensureExists(path, mode: .persistent)
            case .createIfMissingAndSet: try await client.createIfMissing(path)
            }
            try await client.set(path, data: [7])
        }
    }

    private let ensemble = MemoryEnsemble(containerCheckInterval: .milliseconds(20))

    @Test(arguments: Write.allCases, PathRecipe.allCases)
    func dataAtOrAboveARecipeOutlastsIt(write: Write, recipe: PathRecipe) async throws {
        try await ensemble.with { client in
            let paths = ["/a", "/b/parent", "/c/parent/work"]
            for (root, path) in zip(["/a", "/b", "/c"], paths) {
                try await recipe.run(at: root + "/parent/work", on: client) {
                    try await write.store(at: path, on: client)
                }
            }
            try await client.waitForContainerRemoval()
            for path in paths { #expect(try await client.getIfExists(path)?.data == [7], "\(path)") }
        }
    }

    @Test func serviceStartsRepeatedlyWhileAnotherHoldsTheLock() async throws {
        try await ensemble.with { client in
            let lock = try client.lock("/shop/stock")
            try await lock.withLock { lease in
                for _ in 0..<3 {
                    for path in ["/shop", "/shop/stock"] { try await client.ensureExists(path, mode: .persistent) }
                }
                #expect(lease.isHeld)
            }
            try await client.waitForContainerRemoval()
            #expect(try await client.exists("/shop/stock")?.numChildren == 1)
            try await lock.withLock(timeout: .seconds(60)) { _ in }
        }
    }

    @Test func updateSeesAParentAsMissing() async throws {
        try await ensemble.with { client in
            try await client.lock("/shop/stock").withLock { _ in
                let written = try await client.update("/shop") { ($0 ?? [0]) + [7] }
                #expect(written == [0, 7])
            }
        }
    }

    @Test(arguments: Write.allCases) func ordinaryZnodeGetsNoChild(write: Write) async throws {
        try await ensemble.with { client in
            try await client.createIfMissing("/settings/colour")
            for _ in 0..<2 { try await write.store(at: "/settings", on: client) }
            #expect(try await client.children("/settings") == ["colour"])
        }
    }

    @Test(arguments: [Write.set, .transaction, .setOrCreate, .ensureExistsAndSet, .createIfMissingAndSet])
    func writeIsSentWithoutWaitingForARead(write: Write) async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            try await client.create("/settings")
            interceptor.setRule { _ in .pause }
            async let stored: Void = write.store(at: "/settings", on: client)
            try await waitUntil { interceptor.held.contains(where: \.changesZnodes) }
            interceptor.resume()
            try await stored
        }
    }

    @Test func largeZnodeIsNotDownloadedToCheckOrReplaceIt() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let data = [UInt8](repeating: 1, count: 70_000)
            try await client.create("/settings", data: data)
            try await client.create("/settings/colour")
            let reads = Counter()
            interceptor.setRule { request in
                if case .get = request { reads.add() }
                return .forward
            }
            try await client.ensureExists("/settings", mode: .persistent)
            try await client.createIfMissing("/settings")
            try await client.set("/settings", data: data)
            try await client.setOrCreate("/settings", data: data)
            #expect(reads.value == 0)
        }
    }

    @Test(arguments: Write.allCases) func writeThatCannotKeepItsZnodeFailsEveryTime(write: Write) async throws {
        try await ensemble.with { client in
            try await client.lock("/shop/stock").withLock { _ in
                let readAndWrite = ACL([.read, .write], scheme: "world", id: "anyone")
                // Another library adopts nothing when it sets an ACL.
                _ = try await client.perform(.setACL(NodePath("/shop"), acl: [readAndWrite], version: nil))
                for _ in 0..<2 {
                    let error = await #expect(throws: ZooKeeperError.self) {
                        try await write.store(at: "/shop", on: client)
                    }
                    #expect(error?.code == .notAuthorized)
                }
            }
        }
    }

    @Test func removalOfResultsKeepsDataThatIsAsLongAsTheMark() async throws {
        try await ensemble.with { client in
            let data = [UInt8](repeating: 1, count: PathMark.blank.count)
            try await client.createIfMissing("/results/notes", data: data, mode: .container)
            try await client.removeRunOnceResults(under: "/results", olderThan: .zero)
            try await client.waitForContainerRemoval()
            #expect(try await client.getIfExists("/results/notes")?.data == data)
        }
    }

    @Test func resultWhosePathIsKeptCanBeRemoved() async throws {
        try await ensemble.with { client in
            try await client.runOnce("/results/a").run { _ in }
            try await client.ensureExists("/results/a", mode: .persistent)
            #expect(try await client.removeRunOnceResults(under: "/results", olderThan: .zero) == 1)
        }
    }

    /// Loses `length` consecutive responses at each step of a write, which the application repeats until it succeeds.
    @Test(arguments: Write.allCases, [1, 2])
    func writeThatLosesResponsesStillKeepsItsZnode(write: Write, length: Int) async throws {
        for step in 1...6 {
            try await InterceptedEnsemble().with { client, interceptor in
                try await client.lock("/shop/stock").withLock { _ in }
                let requests = Counter()
                interceptor.setRule { _ in (step..<step + length).contains(requests.add()) ? .loseResponse : .forward }
                try await waitUntil { (try? await write.store(at: "/shop", on: client)) != nil }
                interceptor.setRule { _ in .forward }
                try await client.delete("/shop/stock")
                let (data, stat) = try await client.get("/shop")
                #expect(data == [7] && stat.numChildren == 1, "step \(step)")
            }
        }
    }

    @Test func recipesUseAParentOfOtherLocksAsTheirOwnPath() async throws {
        try await ensemble.with { client in
            for (index, recipe) in PathRecipe.allCases.enumerated() {
                try await client.lock("/\(index)/inner").withLock { _ in
                    let runs = Counter()
                    try await recipe.run(at: "/\(index)", on: client) { runs.add() }
                    #expect(runs.value == 1, "\(recipe)")
                }
            }
        }
    }

    @Test func changeToTheCurrentPermitsIsPermanent() async throws {
        try await ensemble.with { client in
            try await client.semaphore("/exports", permits: 2).withPermits { _ in
                try await client.changePermits(of: "/exports", to: 2, timeout: .zero)
            }
            try await client.waitForContainerRemoval()
            await #expect(throws: LockError.self) {
                try await client.semaphore("/exports", permits: 20).withPermits { _ in }
            }
            // A later change replaces the path like any other.
            try await client.changePermits(of: "/exports", to: 20)
            try await client.semaphore("/exports", permits: 20).withPermits { _ in }
            #expect(try await client.children("/exports") == [KeeperChild.name])
        }
    }

    @Test func changeToTheCurrentStripesIsPermanent() async throws {
        try await ensemble.with { client in
            try await client.stripedLock("/rows", stripes: 2).withLock("key") { _ in
                try await client.changeStripes(of: "/rows", to: 2, timeout: .zero)
            }
            try await client.waitForContainerRemoval()
            await #expect(throws: LockError.self) {
                try await client.stripedLock("/rows", stripes: 4).withLock("key") { _ in }
            }
            try await client.changeStripes(of: "/rows", to: 4)
            try await client.stripedLock("/rows", stripes: 4).withLock("key") { _ in }
        }
    }

    @Test func firstChangeOfAnUnusedContainerIsPermanent() async throws {
        try await ensemble.with { client in
            try await client.ensureExists("/exports")
            try await client.changePermits(of: "/exports", to: 2)
            try await client.semaphore("/exports", permits: 2).withPermits { _ in }
            try await client.waitForContainerRemoval()
            #expect(try await client.exists("/exports") != nil)
        }
    }

    @Test func firstChangeOfAParentOfOtherLocksIsPermanent() async throws {
        try await ensemble.with { client in
            try await client.lock("/exports/inner").withLock { _ in
                try await client.changePermits(of: "/exports", to: 2)
            }
            try await client.waitForContainerRemoval()
            await #expect(throws: LockError.self) {
                try await client.semaphore("/exports", permits: 20).withPermits { _ in }
            }
        }
    }
}
