import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

/// A server that replays its log can lose a child of a recreated container, unless that child has had a placeholder.
@Suite(.lightweight) struct InnerPlaceholderTests {
    /// Returns the znodes that outlast a session, and whether a placeholder has preceded the first create of each.
    private func creations(by body: (ZooKeeperClient) async throws -> Void) async throws -> [String: Bool] {
        let state = Locked((placeholders: Set<NodePath>(), creations: [String: Bool]()))
        try await InterceptedEnsemble().with { client, interceptor in
            interceptor.setRule { request in
                state.withLock { state in
                    for case .create(let path, _, let mode, _) in request.operations where !mode.isEphemeral {
                        // A trial checks a version that its znode cannot have.
                        if case .check(path, .some)? = request.operations.last { continue }
                        guard !request.deletes(path) else {
                            state.placeholders.insert(path)
                            let isAlsoCreated = request.operations.count { $0.createsOrDeletes && $0.path == path } > 2
                            if isAlsoCreated { state.creations[path.string] = true }
                            continue
                        }
                        let isProtected = state.placeholders.remove(path) != nil
                        state.creations[path.string] = isProtected && state.creations[path.string] != false
                    }
                }
                return .forward
            }
            try await body(client)
        }
        return state.withLock { $0.creations }.filter { $0.key.hasPrefix("/o") }
    }

    @Test(arguments: [PathRecipe.stripe, .failedRunOnce, .batch])
    func onlyPathsInsideARecipeHavePlaceholders(recipe: PathRecipe) async throws {
        let created = try await creations { client in
            // The second call knows its ACL, and so takes a faster way.
            for name in ["a", "b"] { try await recipe.run(at: "/o/\(name)", on: client) }
        }
        #expect(created.keys.contains { $0.hasPrefix("/o/a/") } && created.keys.contains { $0.hasPrefix("/o/b/") })
        for (path, isProtected) in created { #expect(isProtected == (path.count > "/o/a".count), "\(path)") }
    }

    @Test func recordsOfJobsAndInvalidationsHavePlaceholders() async throws {
        let created = try await creations { client in
            try await client.runOnce("/o/a").run { _ in try await client.runOnce("/o/a").invalidate() }
            let hasRun = Promise<Void>()
            let job = Task { try await client.schedule("/o/b", every: .seconds(1)).run { _, _ in hasRun.resolve(()) } }
            await hasRun.value()
            job.cancel()
            _ = await job.result
        }
        #expect(created["/o/a/result"] == true && created["/o/b/schedule"] == true, "\(created)")
    }
}
