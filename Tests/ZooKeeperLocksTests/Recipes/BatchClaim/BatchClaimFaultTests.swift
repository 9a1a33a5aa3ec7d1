import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Runs workers that claim and release items at random while responses are lost, connections drop and sessions expire.
///
/// The seed determines what each worker does. Set `BATCH_SEEDS` to the number of seeds to run, or `BATCH_SEED` to run
/// one specific seed.
@Suite(.lightweight) struct BatchClaimFaultTests {
    /// How a worker's claim on an item ended.
    private enum Outcome: Hashable {
        case clean, unclean
        /// The item may or may not have been released before the session expired.
        case unknown
    }

    private struct CompletedClaim {
        var item: String
        var token: Int64
        var attempt: Int
        var outcome: Outcome

        init(_ item: ClaimedItem, _ outcome: Outcome) {
            self.item = item.id
            token = item.fencingToken.rawValue
            attempt = item.attempt
            self.outcome = outcome
        }
    }

    private static let items = (0..<12).map { "item-\($0)" }

    /// Even-numbered seeds never interrupt a claim, so their attempt counts can be checked exactly.
    @Test(arguments: RandomSeeds.of("BATCH", count: TestSelection.size(12, quick: 2)))
    func claimsStayExclusiveAndUnfinishedAttemptsAreCounted(_ seed: UInt64) async throws {
        let ensemble = MemoryEnsemble()
        let history = Recorder<CompletedClaim>()
        // Counts claims that threw or whose session may have expired midway. Their effect on the attempt counts is
        // unknown.
        let failures = Counter()
        try await withThrowingTaskGroup { group in
            for worker in 0..<4 {
                group.addTask {
                    let random = SeededGenerator(seed: seed &* 31 &+ UInt64(worker))
                    try await Self.work(ensemble, random, history, failures, interrupts: seed % 2 == 1)
                }
            }
            try await group.waitForAll()
        }
        #expect(failures.value == 0 || seed % 2 == 1, "BATCH_SEED=\(seed)")
        Self.checkAttemptCounts(history.all, seed: seed, isExact: failures.value == 0)
        try await Self.checkNoClaimsRemain(ensemble, history.all, seed, isExact: failures.value == 0)
    }

    private static func work(
        _ ensemble: MemoryEnsemble, _ generator: SeededGenerator, _ history: Recorder<CompletedClaim>,
        _ failures: Counter,
        interrupts: Bool
    ) async throws {
        var random = generator
        let client = try await ensemble.connect()
        let recipe = try client.batchClaim("/jobs")
        for _ in 0..<25 {
            let fault = Int.random(in: interrupts ? 0..<10 : 0..<3, using: &random)
            // Injecting a fault fails while the client has no session, so such errors are ignored.
            if fault == 0 { try? await ensemble.dropNextReply(of: client) }
            if fault == 1 { await interrupt(ensemble, client) }
            let wanted = items.shuffled(using: &random)
            let count = Int.random(in: 1...5, using: &random)
            let interruption = fault == 3 ? Task { try? await ensemble.expireSession(of: client) } : nil
            let claim = Task { () async throws(LockError) -> ClaimedBatch in
                try await recipe.claim(wanted, upTo: count, timeout: .seconds(60))
            }
            if fault == 4 { claim.cancel() }
            let result = await claim.result
            _ = await interruption?.value
            if interruption != nil { failures.add() }
            let batch: ClaimedBatch
            switch result {
            case .success(let obtained): batch = obtained
            case .failure(let error):
                // A claim must survive every injected fault except cancellation.
                if fault != 4 { Issue.record("\(error)") }
                failures.add()
                continue
            }
            await use(batch, &random, ensemble, client, history, isOutcomeKnown: interruption == nil)
        }
        await client.close()
    }

    /// Disconnects the client for much less than the session timeout. Requests made in the meantime wait for the
    /// connection.
    private static func interrupt(_ ensemble: MemoryEnsemble, _ client: ZooKeeperClient) async {
        try? await ensemble.disconnect(client)
        Task {
            try? await Task.sleep(for: .milliseconds(5))
            try? await ensemble.reconnect(client)
        }
    }

    private static func use(
        _ batch: ClaimedBatch, _ random: inout SeededGenerator, _ ensemble: MemoryEnsemble, _ client: ZooKeeperClient,
        _ history: Recorder<CompletedClaim>, isOutcomeKnown: Bool
    ) async {
        let expires = Int.random(in: 0..<8, using: &random) == 0
        var held = batch.items
        for item in batch.items {
            await Task.yield()
            let action = Int.random(in: 0..<6, using: &random)
            guard action < 4 else { continue }
            if action == 3 { try? await ensemble.dropNextReply(of: client) }
            let isHeld = (try? batch.checkHeld(item.id)) != nil
            let cleanly = action > 0
            await batch.release(item.id, cleanly: cleanly)
            held.removeAll { $0.id == item.id }
            let outcome: Outcome = isHeld && isOutcomeKnown ? (cleanly ? .clean : .unclean) : .unknown
            history.append(CompletedClaim(item, outcome))
        }
        if expires {
            let states = client.states
            try? await ensemble.expireSession(of: client)
            for item in held { history.append(CompletedClaim(item, isOutcomeKnown ? .unclean : .unknown)) }
            // Wait for the new session before starting the next round.
            var hasDisconnected = false
            _ = await first(of: states) { state in
                hasDisconnected = hasDisconnected || state != .connected
                return hasDisconnected && state == .connected
            }
        } else {
            let isHeld = batch.isHeld
            await batch.release()
            for item in held { history.append(CompletedClaim(item, isHeld && isOutcomeKnown ? .clean : .unknown)) }
        }
    }

    private static func checkAttemptCounts(_ history: [CompletedClaim], seed: UInt64, isExact: Bool) {
        let comment: Comment = "BATCH_SEED=\(seed)"
        #expect(history.count > 50, comment)
        for item in items {
            let itemHistory = history.filter { $0.item == item }.sorted { $0.token < $1.token }
            #expect(Set(itemHistory.map(\.token)).count == itemHistory.count, comment)
            for (current, next) in zip(itemHistory, itemHistory.dropFirst()) {
                switch current.outcome {
                case .clean where isExact: #expect(next.attempt == 1, comment)
                case .unclean where isExact: #expect(next.attempt == current.attempt + 1, comment)
                case .unclean: #expect(next.attempt > current.attempt, comment)
                case .clean, .unknown: break
                }
            }
        }
    }

    private static func checkNoClaimsRemain(
        _ ensemble: MemoryEnsemble, _ history: [CompletedClaim], _ seed: UInt64, isExact: Bool
    ) async throws {
        let comment: Comment = "BATCH_SEED=\(seed)"
        try await ensemble.with { client in
            let recipe = try client.batchClaim("/jobs")
            let entries = try await recipe.entries()
            #expect(entries.allSatisfy { !$0.isHeld }, comment)
            if isExact {
                for item in items {
                    let last = history.filter { $0.item == item }.max { $0.token < $1.token }
                    guard let last, last.outcome != .unknown else { continue }
                    #expect(entries.contains { $0.id == item } == (last.outcome == .unclean), comment)
                }
            }
            let all = try await recipe.claim(items, upTo: items.count)
            #expect(all.count == items.count, comment)
            await all.release()
            let left = try await BatchClaimTests.leftovers(recipe)
            #expect(left == [], comment)
        }
    }

    /// The session survives and the application still references the lost batch, so neither expiry nor deinitialization
    /// frees its items.
    @Test func lostBatchIsFreedEvenWhileStillReferenced() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let jobs = try client.batchClaim("/jobs")
            let session = client.sessionID
            await #expect(throws: LockError.self) {
                try await jobs.withBatch(of: ["running"], upTo: 1) { running in
                    let kept = try await jobs.claim(["kept"], upTo: 1)
                    // Use an unstructured task, which is not cancelled when the batch is lost.
                    try await Task {
                        try await ensemble.disconnect(client)
                        try client.expireLease()
                        for batch in [running, kept] { for await _ in batch.events {} }
                        try await ensemble.reconnect(client)
                        try await within(.seconds(20)) {
                            try await waitForChildren(of: NodePath("/jobs/claims"), client) { $0 < 2 }
                        }
                        // An item stays claimed while the `withBatch` body that owns it is still running.
                        let next = try await jobs.claim(["running", "kept"], upTo: 2)
                        #expect(next.items.map(\.id) == ["kept"] && next.items.map(\.attempt) == [2])
                        #expect(client.sessionID == session)
                        await kept.release()
                        try await client.commit(next.guard(Transaction(), for: "kept"))
                        await next.release()
                    }.value
                }
            }
        }
    }

    /// Items are released a few hundred at a time, and a failed claim waits up to one second for this cleanup.
    @Test(.costly) func failedLargeClaimLeavesNoClaimZnodes() async throws {
        try await MemoryEnsemble().with { client in
            let items = (0...800).map(String.init)
            try await client.ensureExists(NodePath("/jobs/attempts"))
            try await client.create(NodePath("/jobs/attempts/800"), data: Array("foreign".utf8))
            let begin = ContinuousClock.now
            await #expect(throws: LockError.self) {
                try await client.batchClaim("/jobs").claim(items, upTo: items.count, timeout: .seconds(60))
            }
            let took = ContinuousClock.now - begin
            let claims = try NodePath("/jobs/claims")
            let left = try await client.exists(claims)?.numChildren ?? 0
            #expect(left == 0 || took >= .seconds(1), "\(left) left after \(took)")
            try await expectNoChildren(at: claims, client)
        }
    }
}
