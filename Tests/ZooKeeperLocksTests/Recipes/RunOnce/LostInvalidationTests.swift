import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// One call of `invalidate()` acts exactly once, whatever happens between its lost write and its next attempt.
@Suite(.lightweight) struct LostInvalidationTests {
    private let ensemble = InterceptedEnsemble()
    private let runs = Counter()

    /// Requests the payment, and runs `meanwhile` in its body if it has no valid result.
    private func pay(on client: ZooKeeperClient, fingerprint: String?, meanwhile: () async throws -> Void = {})
        async throws
    {
        var options = RunOnce.Options()
        options.fingerprint = fingerprint
        try await client.runOnce("/payment", options: options).run { _ in
            runs.add()
            try await meanwhile()
        }
    }

    @Test(arguments: RandomSeeds.of("INVALIDATION", count: TestSelection.size(20, quick: 4)))
    func eachInvalidationCausesExactlyOneMoreRun(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let fingerprint = seed.isMultiple(of: 2) ? "card" : nil
        try await ensemble.with { shop, _ in
            try await ensemble.with { support, link in
                try await pay(on: shop, fingerprint: fingerprint)
                for count in 1...20 {
                    let unexecutedWrites = Int.random(in: 0...2, using: &random)
                    link.pauseAfterLosingNextWrite(isExecuted: unexecutedWrites == 0)
                    let invalidation = Task { try await support.runOnce("/payment").invalidate() }
                    try await waitUntil { !link.held.isEmpty }
                    for remaining in (0..<unexecutedWrites).reversed() {
                        try await pay(on: shop, fingerprint: fingerprint)
                        link.pauseAfterLosingNextWrite(isExecuted: remaining == 0)
                        try await waitUntil { !link.held.isEmpty }
                    }

                    func reconnect() async throws {
                        link.resume()
                        try await invalidation.value
                    }
                    switch Int.random(in: 0..<4, using: &random) {
                    case 0: try await pay(on: shop, fingerprint: fingerprint, meanwhile: reconnect)
                    case 1: try await pay(on: shop, fingerprint: fingerprint)
                    case 2:
                        try await shop.delete("/payment/result")
                        try await pay(on: shop, fingerprint: fingerprint, meanwhile: reconnect)
                    default: break
                    }
                    try await reconnect()
                    try await pay(on: shop, fingerprint: fingerprint)
                    try #require(runs.value == 1 + count, "INVALIDATION_SEED=\(seed)")
                }
            }
        }
    }

    @Test(arguments: [nil, "card"])
    func resultOfAnEarlierComputationIsInvalidatedIfTheLostWriteWasNotExecuted(fingerprint: String?) async throws {
        try await ensemble.with { shop, _ in
            try await ensemble.with { support, link in
                var invalidation: Task<Void, any Error>?
                try await pay(on: shop, fingerprint: fingerprint) {
                    link.pauseAfterLosingNextWrite(isExecuted: false)
                    invalidation = Task { try await support.runOnce("/payment").invalidate() }
                    try await waitUntil { !link.held.isEmpty }
                }
                link.resume()
                try await invalidation?.value
                #expect(try await shop.runOnce("/payment").current() == nil)
            }
        }
    }

    @Test func errorAfterALostWriteReportsAnUnknownOutcome() async throws {
        try await ensemble.with { client, link in
            try await client.create("/payment")
            link.pauseAfterLosingNextWrite(isExecuted: true)
            let invalidation = Task { try await client.runOnce("/payment").invalidate() }
            try await waitUntil { !link.held.isEmpty }
            invalidation.cancel()
            let error = await #expect(throws: ZooKeeperError.self) { try await invalidation.value }
            #expect(error?.outcomeIsUnknown == true)
        }
    }
}
