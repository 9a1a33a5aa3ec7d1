import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests that no leadership term lasts longer than `LeaderElection.Options.maximumTerm`.
@Suite(.lightweight) struct LeaderTermTests {
    private func options(_ term: Duration) -> LeaderElection.Options {
        var options = LeaderElection.Options()
        options.maximumTerm = term
        return options
    }

    @Test func leaderThatDoesNotResignIsReplacedAfterMaximumTerm() async throws {
        try await MemoryEnsemble().with { client in
            let election = try client.election("/election", options: options(.seconds(1)))
            let stuck = try await election.campaign()
            let next = try await client.election("/election").campaign(timeout: .seconds(30))
            #expect(next.fencingToken > stuck.fencingToken)
            #expect(throws: LockError.lost(election.path, .heldTooLong, token: stuck.fencingToken)) {
                try stuck.checkHeld()
            }
            await next.resign()
        }
    }

    @Test func runCancelsBodyAfterMaximumTermAndCampaignsAgain() async throws {
        try await MemoryEnsemble().with { client in
            let election = try client.election("/election", options: options(.seconds(1)))
            let (terms, term) = AsyncStream.makeStream(of: FencingToken.self)
            let service = Task {
                try await election.run { lease in
                    term.yield(lease.fencingToken)
                    try await Task.sleep(for: .seconds(600))
                }
            }
            defer { service.cancel() }
            let tokens = try await within(.seconds(30)) {
                var tokens: [FencingToken] = []
                for await token in terms.prefix(2) { tokens.append(token) }
                return tokens
            }
            #expect(tokens.count == 2 && tokens[0] < tokens[1])
            service.cancel()
            try await service.value
            try await expectNoChildren(at: election.path, client)
        }
    }

    /// A body that is cancelled because it lost the leadership may throw an error other than `CancellationError`.
    @Test func runCampaignsAgainWhenBodyThrowsAfterLosingLeadership() async throws {
        struct Broken: Error {}
        try await MemoryEnsemble().with { client in
            let election = try client.election("/election")
            let (reelected, terms) = (Promise<Void>(), Counter())
            let service = Task {
                try await election.run { lease in
                    guard terms.add() == 1 else {
                        reelected.resolve(())
                        return
                    }
                    try await client.delete(lease.node)
                    do { try await Task.sleep(for: .seconds(600)) } catch { throw Broken() }
                }
            }
            try await within(.seconds(30)) { await reelected.value() }
            service.cancel()
            try await service.value
            try await expectNoChildren(at: election.path, client)
        }
    }

    @Test func maximumTermBelowOneSecondIsRejected() async throws {
        try await MemoryEnsemble().with { client in
            await expect(.invalidArgument) { try client.election("/election", options: options(.milliseconds(999))) }
        }
    }
}
