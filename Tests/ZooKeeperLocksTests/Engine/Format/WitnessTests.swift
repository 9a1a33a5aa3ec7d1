import TestSupport
import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Omits contenders from the listings, as the servers' replay bug does. `SnapshotReplayTests` uses a real server.
@Suite(.lightweight) struct WitnessTests {
    private let ensemble = InterceptedEnsemble()

    @Test(arguments: HoldingRecipe.allCases) func omittedHolderBlocksTheNextContender(recipe: HoldingRecipe)
        async throws
    {
        try await ensemble.with { client, _ in
            try await ensemble.with { other, _ in
                let successor = Promise<Task<Void, any Error>>()
                let isHolding = Counter()
                // The contender of a new result has a placeholder instead of a witness, so no server omits it.
                if recipe == .runOnce { try await client.ensureExists(recipe.queue()) }
                try await recipe.run(on: client) { lease in
                    for node in lease.contender.nodes { await ensemble.omit(node) }
                    let error = await #expect(throws: LockError.self) {
                        try await recipe.run(on: other, timeout: .zero) { _ in }
                    }
                    try #require(error?.category == .busy)

                    isHolding.add()
                    successor.resolve(
                        Task {
                            try await other.lock(recipe.queue().string).withLock { _ in #expect(isHolding.value == 2) }
                        })
                    try await waitForChildren(of: recipe.queue(), other, count: 1)
                    await ensemble.flush()
                    isHolding.add()
                }
                try await successor.value().value
            }
        }
    }

    /// Other releases read this name, so it must never change.
    @Test func witnessIsAnEmptyEphemeralZnodeOfTheContendersTransaction() async throws {
        try await ensemble.with { client, _ in
            try await client.lock("/lock").withLock { lease in
                let uuid = lease.node.name.dropFirst(3).prefix(36)
                let name = "_w_\(uuid)-lock-2147483647"
                #expect(try await client.children(lease.path).sorted() == [String(lease.node.name), name])
                let (data, stat) = try await client.get(lease.path.appending(name))
                #expect(data.isEmpty && stat.ephemeralOwner != 0 && stat.czxid == lease.fencingToken.rawValue)
                #expect(try await client.queue(of: lease.path).entries.map(\.node) == [lease.node])
            }
            #expect(try await client.children(NodePath("/lock")) == [])
        }
    }

    @Test(arguments: HoldingRecipe.allCases)
    func holderWhoseZnodeIsDeletedRemovesItsWitnessBeforeItsBodyEnds(recipe: HoldingRecipe) async throws {
        try await ensemble.with { client, _ in
            try await ensemble.with { other, _ in
                let successors = Counter()
                _ = try? await within(.seconds(60)) {
                    try await recipe.run(on: client) { lease in
                        // A recipe may run its body again after a loss.
                        guard successors.value == 0 else { return }
                        let successor = Task {
                            // Delete only one znode, because a multi-lock stops checking the others after its loss.
                            let queue = try recipe.queue()
                            for node in lease.contender.nodes where node.parent == queue {
                                try await other.delete(node)
                            }
                            try await other.lock(recipe.queue().string).withLock(timeout: .seconds(30)) { _ in
                                _ = successors.add()
                            }
                        }
                        try await successor.value
                    }
                }
                #expect(successors.value == 1)
            }
        }
    }

    @Test(arguments: [false, true]) func waiterWhoseZnodeIsDeletedDoesNotBlockTheQueue(isSemaphore: Bool) async throws {
        try await ensemble.with { client, _ in
            try await ensemble.with { other, _ in
                let acquire: @Sendable (ZooKeeperClient) async throws -> Lease = {
                    try await isSemaphore ? $0.semaphore("/lock", permits: 1).acquire() : $0.lock("/lock").acquire()
                }
                let holder = try await acquire(client)
                let waiter = Task { try await acquire(other).release() }
                try await waitForChildren(of: holder.path, client, count: 2)
                let successor = Task { try await acquire(client).release() }
                try await waitForChildren(of: holder.path, client, count: 3)

                try await client.delete(client.queue(of: holder.path).entries[1].node)
                await holder.release()
                try await successor.value
                try await waiter.value
                try await expectNoChildren(at: holder.path, client)
            }
        }
    }

    @Test func breakRemovesTheWitnessOfAFrozenHolder() async throws {
        try await ensemble.with { client, _ in
            try await ensemble.with { other, _ in
                let lease = try await client.lock("/lock").acquire()
                ensemble.stall(.responsesAndEvents, of: client)
                try await other.break(other.queue(of: lease.path).entries[0])
                #expect(try await other.children(lease.path) == [])
                await ensemble.endStalls()
                await lease.release()
            }
        }
    }

    @Test func contenderWhoseWitnessIsDeletedStillLeavesTheQueue() async throws {
        try await ensemble.with { client, _ in
            try await client.lock("/lock").withLock { lease in
                try await client.delete(DeletionScope.witness.firstPath(for: lease.node))
            }
            try await expectNoChildren(at: NodePath("/lock"), client)
        }
    }
}
