import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Outages that last longer than a request may take: whoever has time to wait lives through them, whatever the recipe.
@Suite(.light) struct RecipeOutageTests {
    /// With sessions that outlast the outages, however late the test is to end one.
    private static func ensemble() -> MemoryEnsemble { MemoryEnsemble(tickTime: .seconds(5)) }

    private static let configuration = {
        var configuration = ZooKeeperClient.Configuration.quiet("memory:2181", sessionTimeout: .seconds(90))
        configuration.requestTimeout = .milliseconds(100)
        return configuration
    }()

    struct Recipe: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var use: @Sendable (ZooKeeperClient, Duration?) async throws -> Void
    }

    static let recipes = [
        Recipe(testDescription: "lock") { try await $0.lock("/a").withLock(timeout: $1) { _ in } },
        Recipe(testDescription: "turns") { client, timeout in
            var options = DistributedLock.Options()
            options.fairness = .perProcess(maxConsecutive: 3)
            try await client.lock("/a", options: options).withLock(timeout: timeout) { _ in }
        },
        Recipe(testDescription: "writers") {
            try await $0.readWriteLock("/a").writeLock.withLock(timeout: $1) { _ in }
        },
        Recipe(testDescription: "semaphore") {
            try await $0.semaphore("/a", permits: 2).withPermits(timeout: $1) { _ in }
        },
        Recipe(testDescription: "semaphore that gets fewer permits") {
            try await $0.semaphore("/a", permits: 1, replacing: 2).withPermits(timeout: $1) { _ in }
        },
        Recipe(testDescription: "semaphore that gets more permits") {
            try await $0.semaphore("/a", permits: 3, replacing: 2).withPermits(timeout: $1) { _ in }
        },
        Recipe(testDescription: "change of permits") { client, timeout in
            for permits in 4...5 { try await client.changePermits(of: "/a", to: permits, timeout: timeout) }
        },
        Recipe(testDescription: "change of stripes") { client, timeout in
            for stripes in 1...2 { try await client.changeStripes(of: "/a", to: stripes, timeout: timeout) }
        },
        Recipe(testDescription: "multi-lock") {
            try await $0.multiLock(["/a", "/b"]).withLocks(timeout: $1) { _ in }
        },
        Recipe(testDescription: "striped lock") {
            try await $0.stripedLock("/a", stripes: 2).withLock("x", timeout: $1) { _ in }
        },
        Recipe(testDescription: "election") { try await $0.election("/a").withLeadership(timeout: $1) { _ in } },
        Recipe(testDescription: "run once") { client, timeout in
            let result = try await client.runOnce("/a").value(timeout: timeout) { _ in [1] }
            #expect(result == [1])
        },
        Recipe(testDescription: "run once, with a time to live") { client, timeout in
            var options = RunOnce.Options()
            options.timeToLive = .seconds(60)
            let result = try await client.runOnce("/a", options: options).value(timeout: timeout) { _ in [1] }
            #expect(result == [1])
        },
        Recipe(testDescription: "batch claim") { client, timeout in
            // Without a timeout of its own it has that of a request.
            let batch = try await client.batchClaim("/a").claim(["x"], upTo: 1, timeout: timeout ?? .seconds(60))
            #expect(batch.count == 1)
            await batch.release()
        },
    ]

    /// By requests that wait for an answer in vain.
    private func letRequestsTimeOut(_ client: ZooKeeperClient) async {
        for _ in 0..<3 { await expect(.requestTimedOut) { try await client.exists(.root) } }
    }

    /// Asks until there is an answer. On a busy machine it may take longer than a request may here.
    private func answered<R>(_ question: () async throws(ZooKeeperError) -> R) async throws -> R {
        while true {
            do throws(ZooKeeperError) {
                return try await question()
            } catch {
                guard error.code == .requestTimedOut else { throw error }
            }
        }
    }

    @Test(arguments: recipes, [nil, .seconds(60)] as [Duration?])
    func whoHasTimeWaitsUntilTheServersAreBack(recipe: Recipe, timeout: Duration?) async throws {
        let ensemble = Self.ensemble()
        try await ensemble.with(Self.configuration) { client in
            // With and without a path that is there.
            for _ in 0..<2 {
                try await ensemble.disconnect(client)
                async let use: Void = recipe.use(client, timeout)
                await letRequestsTimeOut(client)
                try await ensemble.reconnect(client)
                try await use
            }
        }
    }

    @Test func aResultIsPublishedWhenTheServersAreBack() async throws {
        let ensemble = Self.ensemble()
        try await ensemble.with(Self.configuration) { client in
            let once = try client.runOnce("/once")
            let runs = Counter()
            let result = try await once.value { _ in
                runs.add()
                try await ensemble.disconnect(client)
                Task {
                    // Longer than the publication's first requests take.
                    for _ in 0..<8 { await expect(.requestTimedOut) { try await client.exists(.root) } }
                    try await ensemble.reconnect(client)
                }
                return [1]
            }
            #expect(result == [1])
            #expect(runs.value == 1)
            let current = try await answered { () async throws(ZooKeeperError) in try await once.current() }
            #expect(current == [1])
        }
    }

    @Test func whoHasNoTimeLeftIsToldSo() async throws {
        let ensemble = Self.ensemble()
        try await ensemble.with(Self.configuration) { client in
            let once = try client.runOnce("/once")
            try await ensemble.disconnect(client)
            let late = await #expect(throws: LockError.self) {
                try await once.value(timeout: .milliseconds(250)) { _ in [1] }
            }
            if case .timedOut = late {} else { Issue.record("\(late as Any)") }
            // Whoever waits for nobody waits for one answer.
            let refused = await #expect(throws: LockError.self) { try await once.value(timeout: .zero) { _ in [1] } }
            #expect(refused?.session?.code == .requestTimedOut)
            let waiting = Task { try await once.value { _ in [1] } }
            waiting.cancel()
            let cancelled = await #expect(throws: LockError.self) { try await waiting.value }
            if case .cancelled = cancelled {} else { Issue.record("\(cancelled as Any)") }
            try await ensemble.reconnect(client)
        }
    }

    @Test func anInvalidationWhoseAnswerIsLostIsMadeAgain() async throws {
        let ensemble = Self.ensemble()
        try await ensemble.with { client in
            let once = try client.runOnce("/once")
            for round in 0..<5 {
                #expect(try await once.value { _ in [UInt8(round)] } == [UInt8(round)])
                try await ensemble.dropNextReply(of: client)
                try await once.invalidate()
                #expect(try await once.current() == nil)
            }
        }
    }
}
