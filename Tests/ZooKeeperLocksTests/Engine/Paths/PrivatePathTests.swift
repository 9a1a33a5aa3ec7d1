import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// A private lock is never granted on a path that any client can change.
@Suite(.lightweight) struct PrivatePathTests {
    struct Recipe: Sendable, CustomTestStringConvertible {
        typealias Body = @Sendable () async throws -> Void

        let testDescription: String
        let run: @Sendable (ZooKeeperClient, [ACL], @escaping Body) async throws -> Void

        init(_ name: String, run: @escaping @Sendable (ZooKeeperClient, [ACL], @escaping Body) async throws -> Void) {
            testDescription = name
            self.run = run
        }
    }

    static let recipes: [Recipe] =
        PathRecipe.allCases.map { recipe in
            Recipe("\(recipe)") { try await recipe.run(at: "/r", acl: $1, on: $0, $2) }
        } + [
            Recipe("key") { client, acl, body in
                try await client.keyedLock("/r", options: .init(acl: acl)).withLock("a") { _ in try await body() }
            },
            Recipe("keys") { client, acl, body in
                try await client.keyedLock("/r", options: .init(acl: acl)).withLocks(["a", "b"]) { _ in try await body()
                }
            },
            Recipe("turn") { client, acl, body in
                var options = DistributedLock.Options(acl: acl)
                options.fairness = .perProcess(maxConsecutive: 1)
                try await client.lock("/r", options: options).withLock { _ in try await body() }
            },
        ]

    static let recipesThatLeaveTheirPath = recipes.filter { $0.testDescription != "\(PathRecipe.failedRunOnce)" }

    private static var login: ZooKeeperClient.Configuration {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "shop", password: "secret")]
        return configuration
    }

    private let ensemble = InterceptedEnsemble(deletesContainers: false)

    private func expectRejection(_ recipe: Recipe, _ client: ZooKeeperClient) async throws {
        let error = await #expect(throws: (any Error).self) {
            try await recipe.run(client, [.creator]) { Issue.record("the lock was granted") }
        }
        #expect("\(error as Any)".contains(/setAcl \/r'? auth::cdrwa/), "\(error as Any)")
        try await waitUntil { try await client.ephemeralNodes(under: .root).isEmpty }
    }

    @Test(arguments: recipes) func parentOfAnotherLockIsRejected(recipe: Recipe) async throws {
        try await ensemble.with(Self.login) { client, _ in
            try await client.lock("/r/other", options: .init(acl: [.creator])).withLock { _ in }
            try await expectRejection(recipe, client)
        }
    }

    /// Earlier calls let the client skip the listing.
    @Test(arguments: recipesThatLeaveTheirPath) func pathOfAPublicLockInConstantUseIsRejected(recipe: Recipe)
        async throws
    {
        try await ensemble.with(Self.login) { client, _ in
            for _ in 0..<20 { try await recipe.run(client, [.open]) {} }
            try await expectRejection(recipe, client)
        }
    }

    @Test(arguments: recipesThatLeaveTheirPath) func checkThatFailsIsRepeated(recipe: Recipe) async throws {
        for verdict in [InterceptedEnsemble.Interceptor.Verdict.reject(.throttled), .lose] {
            try await InterceptedEnsemble().with(Self.login) { client, interceptor in
                try await recipe.run(client, [.open]) {}
                let checks = Counter()
                interceptor.setRule { request in
                    guard case .getACL(let path) = request, path.string == "/r", checks.add() <= 2 else {
                        return .forward
                    }
                    return verdict
                }
                try await expectRejection(recipe, client)
            }
        }
    }

    @Test(arguments: recipes) func pathThatEveryoneMayOnlyReadIsAccepted(recipe: Recipe) async throws {
        try await ensemble.with(Self.login) { client, _ in
            try await client.create("/r", acl: [.creator, .readable])
            let runs = Counter()
            try await recipe.run(client, [.creator]) { runs.add() }
            #expect(runs.value == 1)
        }
    }

    @Test(arguments: recipes) func defaultACLIsNotChecked(recipe: Recipe) async throws {
        try await ensemble.with(Self.login) { client, interceptor in
            try await recipe.run(client, [.open]) {}
            let checks = Counter()
            interceptor.setRule { request in
                if case .getACL(let path) = request, path.string.hasPrefix("/r") { checks.add() }
                return .forward
            }
            try await recipe.run(client, [.open]) {}
            #expect(checks.value == 0)
        }
    }

    /// The check is in flight together with the entry.
    @Test func checkTakesNoFurtherRoundTrip() async throws {
        try await ensemble.with(Self.login) { client, interceptor in
            let lock = try client.lock("/r", options: .init(acl: [.creator]))
            try await lock.withLock { _ in }
            interceptor.setRule { _ in .pause }
            async let call: Void = lock.withLock { _ in }
            try await waitUntil {
                let held = interceptor.held
                return held.contains { $0.entryCount > 0 }
                    && held.contains { if case .getACL = $0 { true } else { false } }
            }
            interceptor.resume()
            try await call
        }
    }

    /// Follows the manual's steps, while an instance without the ACL holds the lock and keeps using it.
    @Test(arguments: recipes) func fleetAddsAnACLDuringARollingUpdate(recipe: Recipe) async throws {
        try await ensemble.with(Self.login) { old, _ in
            try await ensemble.with(Self.login) { new, _ in
                try await recipe.run(old, [.open]) {
                    for path in ["/r", "/r'"] {
                        try await new.ensureExists(path, mode: .persistent)
                        try await new.setACL([.creator], of: path)
                    }
                }
                for _ in 0..<3 {
                    try await recipe.run(old, [.open]) {}
                    try await recipe.run(new, [.creator]) {
                        for node in try await new.ephemeralNodes(under: .root) {
                            guard let queue = node.parent, try await new.acl(of: node).acl != [.open] else { continue }
                            #expect(try await new.acl(of: queue).acl != [.open], "\(queue)")
                        }
                    }
                }
            }
        }
    }

    @Test func multiLockCreatesItsNestedPathsPrivately() async throws {
        try await ensemble.with(Self.login) { client, _ in
            let paths = ["/x/a/b/c", "/x/a", "/x/a/b"]
            try await client.multiLock(paths, options: .init(acl: [.creator])).withLocks { _ in }
            for path in paths { #expect(try await client.acl(of: path).acl != [.open], "\(path)") }
        }
    }

    @Test func mistypedACLClosesNoPath() async throws {
        try await ensemble.with(Self.login) { client, _ in
            try await client.create("/r", acl: [.creator])
            try await PathRecipe.stripe.run(at: "/r", on: client)
            await #expect(throws: LockError.self) {
                try await PathRecipe.stripe.run(at: "/r", acl: [.digest(user: "shpo", password: "secret")], on: client)
            }
            try await PathRecipe.stripe.run(at: "/r", on: client)
        }
    }

    @Test func applicationsOpenZnodeAtAKeyIsRejectedAndNotChanged() async throws {
        try await ensemble.with(Self.login) { client, _ in
            try await client.create("/r", acl: [.creator])
            try await client.create("/r/a", data: [7])
            let lock = try client.keyedLock("/r", options: .init(acl: [.creator]))
            let error = await #expect(throws: (any Error).self) { try await lock.withLock("a") { _ in } }
            #expect("\(error as Any)".contains("setAcl /r/a"), "\(error as Any)")
            #expect(try await client.acl(of: "/r/a").acl == [.open])
        }
    }
}
