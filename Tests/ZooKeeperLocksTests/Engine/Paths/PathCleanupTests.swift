import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Tests that the paths which recipes create do not accumulate. The servers of these tests delete no container.
@Suite(.lightweight) struct PathCleanupTests {
    private static let root = NodePath(unchecked: "/orders")
    /// More than a session leaves to the servers.
    private static let limit = 330

    private let ensemble = InterceptedEnsemble(deletesContainers: false)

    @Test(arguments: PathRecipe.allCases) func clientThatCreatesManyPathsDeletesThem(recipe: PathRecipe) async throws {
        try await ensemble.with { client, _ in
            try await client.create(Self.root)
            for order in 0..<200 { try await recipe.run(at: "/orders/\(order)/work", on: client) }
            try await waitUntil(within: .seconds(30), every: .milliseconds(50)) {
                try await client.descendants(of: Self.root).count < Self.limit
            }
        }
    }

    @Test func pathsOfLongClaimsAreDeletedAfterTheirRelease() async throws {
        try await ensemble.with { client, _ in
            var batches: [ClaimedBatch] = []
            for order in 0..<200 {
                batches.append(try await client.batchClaim("/orders/\(order)").claim(["item"], upTo: 1))
            }
            for batch in batches { await batch.release(cleanly: true) }
            try await waitUntil(within: .seconds(30), every: .milliseconds(50)) {
                try await client.descendants(of: Self.root).count < Self.limit
            }
        }
    }

    @Test func containerThatAFullQuotaDeniesAChildIsDeleted() async throws {
        try await ensemble.with { client, interceptor in
            try await client.create(Self.root)
            let path = try NodePath("/orders/1")
            interceptor.setRule { request in
                let needsRoom = request.operations.contains { $0.path.parent == path }
                let isEntry = request.entryCount > 0
                return needsRoom && !isEntry ? .reject(.quotaExceeded) : .forward
            }
            let error = await #expect(throws: LockError.self) { try await client.lock(path).withLock { _ in } }
            #expect(error?.session?.code == .quotaExceeded)
            #expect(try await client.exists(path) == nil)
        }
    }

    @Test func pathsOfLongHoldsAreDeletedAfterTheirRelease() async throws {
        try await ensemble.with { client, _ in
            var leases: [Lease] = []
            for order in 0..<400 { leases.append(try await client.lock("/orders/\(order)").acquire()) }
            for lease in leases { await lease.release() }
            try await waitUntil(within: .seconds(30)) { try await client.children(Self.root).count < Self.limit }
        }
    }

    @Test func pathsThatAreUsedAgainAreDeletedOnlyOnce() async throws {
        try await ensemble.with { client, interceptor in
            let creations = Counter()
            for round in 0..<3 {
                interceptor.setRule { request in
                    if round == 2, case .create = request { creations.add() }
                    return .forward
                }
                for order in 0..<400 { try await client.lock("/orders/\(order)").withLock { _ in } }
            }
            // The last batch of the first round may have been deleted only during the second.
            #expect(creations.value <= 64)
        }
    }

    @Test func znodeThatHasReplacedAPathIsNotDeleted() async throws {
        try await ensemble.with { client, interceptor in
            let first = try NodePath("/orders/0")
            interceptor.setRule { request in
                let deletesFirst = request.operations.contains {
                    if case .delete(first, _) = $0 { true } else { false }
                }
                return deletesFirst ? .pause : .forward
            }
            let work = Task { for order in 0..<400 { try await client.lock("/orders/\(order)").withLock { _ in } } }
            try await waitUntil(within: .seconds(30)) { !interceptor.held.isEmpty }
            try await ensemble.with { other, _ in
                try await other.delete(first)
                try await other.create(first, data: [7])
            }
            interceptor.resume()
            try await work.value
            #expect(try await client.getIfExists(first)?.data == [7])
        }
    }

    /// Servers before 3.10 never delete a container that has had no child.
    @Test(arguments: PathRecipe.allCases, [InterceptedEnsemble.Interceptor.Verdict.pause, .lose, .loseResponse])
    func callThatIsCancelledAtAnyStepLeavesOnlyContainersThatHaveHadAChild(
        recipe: PathRecipe, fault: InterceptedEnsemble.Interceptor.Verdict
    ) async throws {
        try await ensemble.with { client, interceptor in
            try await recipe.run(at: "/orders/first/work", on: client)
            for step in 1...14 {
                let requests = Counter()
                let hasEnded = Counter()
                // The call is cancelled before the servers receive any request that follows the fault.
                interceptor.setRule { _ in
                    let number = requests.add()
                    if number == step { return fault }
                    return number < step ? .forward : .pause
                }
                let call = Task {
                    defer { hasEnded.add() }
                    try await recipe.run(at: "/orders/\(step)/work", on: client)
                }
                try await waitUntil { !interceptor.held.isEmpty || hasEnded.value > 0 }
                call.cancel()
                interceptor.resume()
                _ = await call.result
            }
            try await expectNoUnusedContainer(client)
        }
    }

    /// A crash ends the client's requests after those that it has sent without waiting for a response.
    @Test func crashAfterAnyRoundTripLeavesOnlyContainersThatHaveHadAChild() async throws {
        try await ensemble.with { client, interceptor in
            try await client.lock("/orders/first/work").withLock { _ in }
            interceptor.setRule { _ in .pause }
            let call = Task { try await client.lock("/orders/1/work").withLock { _ in } }
            var creations = 0
            while try await ensemble.stat(of: NodePath("/orders/1/work")) == nil {
                try await waitUntil { !interceptor.held.isEmpty }
                for case .create(let path, _, .container, _) in interceptor.held {
                    creations += 1
                    try await waitUntil(within: .seconds(30)) {
                        interceptor.held.flatMap(\.operations).contains { $0.path.parent == path }
                    }
                }
                interceptor.resume { _ in .pause }
                await ensemble.flush()
            }
            interceptor.resume()
            try await call.value
            #expect(creations >= 2)
        }
    }

    private func expectNoUnusedContainer(_ client: ZooKeeperClient) async throws {
        try await waitUntil(within: .seconds(30)) {
            try await client.descendants(of: Self.root).allSatisfy { path, stat in
                // The record of an unfinished item is persistent.
                stat.cversion > 0 || stat.ephemeralOwner != 0 || path.name == "item"
            }
        }
    }
}
