import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Tests batch claims against a real server.
struct BatchClaimServerTests {
    private static func items(_ count: Int) -> [String] { (0..<count).map { "row-\($0)" } }

    @Test(.lightweight) func fencingTokenIsCzxidOfClaimNode() async throws {
        try await SharedServer.withClient { client in
            let jobs = try client.batchClaim("/jobs/rows")
            let batch = try await jobs.claim(Self.items(20), upTo: 20)
            #expect(batch.count == 20)
            for item in batch.items {
                let stat = try #require(try await client.exists(NodePath("/jobs/rows/claims/\(item.id)")))
                #expect(stat.czxid == item.fencingToken.rawValue)
                #expect(stat.ephemeralOwner == client.sessionID)
            }
            var transaction = Transaction()
            transaction.create(try NodePath("/done"))
            let guarded = try batch.guard(transaction, for: "row-3")
            await batch.release("row-3")
            let next = try await jobs.claim(Self.items(20), upTo: 20)
            #expect(next.items.map(\.id) == ["row-3"])
            await expect(.noNode) { try await client.commit(guarded) }
            try await client.commit(next.guard(transaction, for: "row-3"))
            await next.release()
            await batch.release()
            #expect(try await jobs.entries().isEmpty)
        }
    }

    @Test(.startsServers) func thousandsOfItemsAreClaimedAndReleasedInBulk() async throws {
        try await SharedServer.withRoot { configuration in
            // On a busy machine, 3,000 claims can take longer than the default request timeout.
            try await ZooKeeperClient.with(configuration.patient) { client in
                let jobs = try client.batchClaim("/jobs")
                let items = Self.items(5000)
                let first = try await timing("3000 claims") { try await jobs.claim(items, upTo: 3000) }
                #expect(first.count == 3000)
                // This claim has to skip the 3,000 items that are already claimed.
                let second = try await timing("50 claims after skipping 3000 claimed items") {
                    try await jobs.claim(items, upTo: 50)
                }
                #expect(second.items.map(\.id) == Array(items[3000..<3050]))
                await timing("3050 releases") {
                    await first.release()
                    await second.release()
                }
                // Deleting this many znodes can take longer than `release()` waits.
                try await waitForChildren(of: NodePath("/jobs/claims"), client, count: 0)
                try await waitForChildren(of: NodePath("/jobs/attempts"), client, count: 0)
            }
        }
    }

    /// Six clients repeatedly claim batches from the same list until no items remain.
    @Test(.startsServers) func competingClientsProcessEachItemOnce() async throws {
        try await SharedServer.withRoot { configuration in
            let owners = Recorder<String>()
            try await withThrowingTaskGroup { group in
                for _ in 0..<6 {
                    group.addTask {
                        try await ZooKeeperClient.with(configuration) { client in
                            let jobs = try client.batchClaim("/jobs")
                            while true {
                                let done = Set(owners.all)
                                let rest = Self.items(600).filter { !done.contains($0) }
                                if rest.isEmpty { return }
                                let batch = try await jobs.claim(rest, upTo: 20)
                                for item in batch.items where !owners.all.contains(item.id) { owners.append(item.id) }
                                await batch.release()
                            }
                        }
                    }
                }
                try await group.waitForAll()
            }
            #expect(owners.all.count == 600)
            #expect(Set(owners.all).count == 600)
        }
    }
}
