import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Loses each write of a recipe, and executes it late before each of the client's next 30 requests. Scheduled jobs are
/// not included, because they depend on a clock. The quick tests try only the two shortest delays.
@Suite(.lightweight) struct LateWriteSweepTests {
    enum Recipe: CaseIterable {
        case lock, contendedLock, readLock, election, turns, downgrade, semaphore, multiLock, key, keys, stripes,
            runOnce, claim

        func use(_ client: ZooKeeperClient) async throws {
            switch self {
            case .lock: try await client.lock("/a").withLock { _ in }
            case .contendedLock:
                let lock = try client.lock("/a")
                let lease = try await lock.acquire()
                async let next: Void = lock.withLock { _ in }
                try await waitUntil { try await client.children(lock.path).count > 1 }
                await lease.release()
                try await next
            case .readLock: try await client.readWriteLock("/a").readLock.withLock { _ in }
            case .election: try await client.election("/a").withLeadership { _ in }
            case .turns:
                try await client.lock("/a", options: .init(fairness: .perProcess(maxConsecutive: 2))).withLock { _ in }
            case .downgrade:
                let lease = try await client.readWriteLock("/a").writeLock.acquire()
                try await lease.downgrade()
                await lease.release()
            case .semaphore: try await client.semaphore("/a", permits: 2).withPermits { _ in }
            case .multiLock: try await client.multiLock(["/a", "/b", "/c"]).withLock { _ in }
            case .key: try await client.keyedLock("/a").withLock("x") { _ in }
            case .keys: try await client.keyedLock("/a").withLocks(["x", "y"]) { _ in }
            case .stripes: try await client.stripedLock("/a", stripes: 64).withLocks(["x", "y"]) { _ in }
            case .runOnce: _ = try await client.runOnce("/a").value { _ in [1] }
            case .claim: try await client.batchClaim("/a").claim(["x", "y"], upTo: 2).release()
            }
        }
    }

    private struct Progress {
        var writes = 0
        var lost: Request?
        var laterRequests = 0
        var isDelivered = false
    }

    @Test(arguments: Recipe.allCases) func lateWriteNeitherFailsTheCallNorLeavesAZnode(recipe: Recipe) async throws {
        var (write, delay, runs) = (0, 0, 0)
        let longestDelay = TestSelection.size(30, quick: 1)
        while case let progress = try await run(recipe, losing: write, for: delay), progress.lost != nil {
            runs += 1
            // A recipe that polls sends any number of requests.
            (write, delay) = min(progress.laterRequests, longestDelay) > delay ? (write, delay + 1) : (write + 1, 0)
        }
        #expect(write >= 2 && runs > write)
    }

    /// Returns what had happened when the recipe finished.
    private func run(_ recipe: Recipe, losing write: Int, for delay: Int) async throws -> Progress {
        let ensemble = InterceptedEnsemble()
        let state = Locked(Progress())
        var result = Progress()
        try await ensemble.with { client, interceptor in
            let session = try #require(client.currentSession)
            // The old server takes the session over, which ends the client's connection shortly afterwards.
            let reconnected = Promise<Void>()
            @Sendable func deliver() {
                let lost = state.withLock { state in
                    defer { state.isDelivered = true }
                    return state.isDelivered ? nil : state.lost
                }
                guard let lost else { return }
                session.submit(lost, deadline: .firm(after: .seconds(600))) { _ in
                    Task {
                        await ensemble.reconnect(client)
                        reconnected.resolve(())
                    }
                }
            }
            interceptor.setRule { request in
                let (isLost, isDue) = state.withLock { state in
                    guard state.lost == nil else {
                        state.laterRequests += 1
                        return (false, state.laterRequests > delay)
                    }
                    if request.isWrite { state.writes += 1 }
                    if state.writes > write { state.lost = request }
                    return (state.lost != nil, false)
                }
                if isDue { deliver() }
                return isLost ? .lose : .forward
            }
            do {
                try await within(.seconds(120)) {
                    try await recipe.use(client)
                    interceptor.resume()
                    deliver()
                    if state.withLock({ $0.lost != nil }) { await reconnected.value() }
                    try await waitUntil { try await client.ephemeralNodes(under: .root).isEmpty }
                }
                result = state.withLock { $0 }
            } catch {
                Issue.record(error, "write \(write), delay \(delay)")
            }
        }
        return result
    }
}
