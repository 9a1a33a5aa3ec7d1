import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import Everyday
@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests the transactions that several items share, and what a backlog needs besides.
@Suite(.lightweight) struct SharedClaimTests {
    private let ensemble = InterceptedEnsemble(deletesContainers: false)
    private let items = (0..<50).map { "row-\($0)" }

    /// Runs `body` with a recipe whose parents exist, and a counter of the client's later writes.
    private func with(_ body: (BatchClaim, InterceptedEnsemble.Interceptor, Counter) async throws -> Void) async throws
    {
        try await ensemble.with { client, interceptor in
            for folder in ["claims", "attempts"] { try await client.ensureExists("/jobs/\(folder)", mode: .persistent) }
            let writes = Counter()
            interceptor.setRule { request in
                if request.changesZnodes { writes.add() }
                return .forward
            }
            try await body(client.batchClaim("/jobs"), interceptor, writes)
        }
    }

    @Test func freeBatchTakesTwoTransactions() async throws {
        try await with { jobs, _, writes in
            try await jobs.withBatch(of: items, upTo: 50) { #expect($0.items.map(\.id) == items) }
            #expect(writes.value == 2)
            #expect(try await jobs.entries() == [])
        }
    }

    @Test func heldAndUnfinishedItemsAreHandledAlone() async throws {
        try await with { jobs, _, _ in
            await (try await jobs.claim(["row-7", "row-30"], upTo: 2)).release(cleanly: false)
            let other = try await jobs.claim(["row-3", "row-40"], upTo: 2)
            try await jobs.withBatch(of: items + ["a/b"], upTo: 60) { batch in
                #expect(batch.items.map(\.id) == items.filter { $0 != "row-3" && $0 != "row-40" } + ["a/b"])
                #expect(batch.items.filter { $0.attempt == 2 }.map(\.id) == ["row-7", "row-30"])
                for item in batch.items { try await jobs.client.commit(batch.guard(Transaction(), for: item.id)) }
            }
            await other.release()
            #expect(try await jobs.entries() == [])
        }
    }

    @Test func onlyTheCallAfterAContendedOneAvoidsGroups() async throws {
        try await with { jobs, _, writes in
            let other = try await jobs.claim(Array(items[..<10]), upTo: 10)
            try await jobs.withBatch(of: Array(items[..<12]), upTo: 50) { #expect($0.count == 2) }
            await other.release()
            for expected in [51, 2] {
                let before = writes.value
                try await jobs.withBatch(of: items, upTo: 50) { _ in }
                #expect(writes.value - before == expected)
            }
        }
    }

    enum Fate: CaseIterable { case executed, lost, executedLate }

    @Test(arguments: Fate.allCases) func claimWithoutResponseLeavesOnlyItsBatch(fate: Fate) async throws {
        try await with { jobs, interceptor, _ in
            let first = Promise<Request>()
            interceptor.setRule { request in
                guard request.changesZnodes, first.resolve(request) else { return .forward }
                return fate == .executed ? .loseResponse : .lose
            }
            try await jobs.withBatch(of: items, upTo: 50) { batch in
                #expect(batch.items.map(\.id) == items && batch.items.allSatisfy { $0.attempt == 1 })
            }
            if fate == .executedLate {
                _ = try await jobs.client.perform(first.value())
                await ensemble.reconnect(jobs.client)
            }
            try await waitUntil { try await jobs.entries().isEmpty }
            #expect(try await jobs.client.children("/jobs/claims") == [])
        }
    }

    @Test func damagedItemDoesNotKeepTheOthersFromTheirRelease() async throws {
        try await with { jobs, _, _ in
            try await jobs.withBatch(of: items, upTo: 50) { _ in try await jobs.client.delete("/jobs/claims/row-9") }
            #expect(try await jobs.entries() == [])
            #expect(try await jobs.client.children("/jobs/claims") == [])
        }
    }

    @Test func concurrentReleasesShareTheirTransactions() async throws {
        try await with { jobs, interceptor, writes in
            let batch = try await jobs.claim(items, upTo: 50)
            interceptor.setRule { _ in .pause }
            let releases = items.map { item in Task { await batch.release(item) } }
            try await waitUntil { batch.session.services.unfinishedWork.records >= 50 }
            let heldCount = interceptor.held.count(where: \.changesZnodes)
            let before = writes.value
            interceptor.resume { request in
                if request.changesZnodes { writes.add() }
                return .forward
            }
            for release in releases { await release.value }
            #expect(heldCount + writes.value - before < 10)
            #expect(try await jobs.entries() == [])
        }
    }

    /// Four releases are sent alone and 128 fill a group, so the last of 133 starts a new one.
    @Test(arguments: [50, 133]) func finishedItemsAreSentWhileEarlierReleasesHaveNoResponse(count: Int) async throws {
        let items = (0..<count).map { "row-\($0)" }
        try await with { jobs, _, _ in
            let batch = try await jobs.claim(items, upTo: count)
            ensemble.stall(.responsesAndEvents, of: jobs.client)
            let releases = items.map { item in Task { await batch.release(item) } }
            try await ensemble.with { other, _ in
                try await waitUntil { try await other.children("/jobs/attempts").isEmpty }
            }
            await ensemble.endStalls()
            for release in releases { await release.value }
        }
    }

    @Test func releasingAHeldItemCountsAsProgress() async throws {
        try await with { jobs, _, _ in
            let batch = try await jobs.claim(items, upTo: 3)
            #expect(batch.withHoldState(\.lastProgress) == nil)
            await batch.release("row-0")
            let progress = try #require(batch.withHoldState(\.lastProgress))
            await batch.release("row-0")
            #expect(batch.withHoldState(\.lastProgress) == progress)
            await batch.release()
        }
    }

    @Test(arguments: ["%sweep", "a/b"]) func claimsDeleteOldRecordsOfUnheldItems(item: String) async throws {
        try await with { jobs, _, _ in
            await (try await jobs.claim([item], upTo: 1)).release(cleanly: false)
            try await jobs.client.create("/jobs/attempts/notes", data: [1])
            var sweeping = jobs
            sweeping.recordLifetime = .milliseconds(100)
            try await sweeping.withBatch(of: [item + "-held"], upTo: 1) { _ in
                try await waitUntil { try await jobs.entry(for: item) == nil }
                #expect(try await jobs.entries().map(\.id) == [item + "-held", "notes"])
            }
        }
    }

    @Test(arguments: [[], ["plain"], ["a/b"]]) func anyClaimDeletesTheOldRecordsOfAllItems(items: [String]) async throws
    {
        try await with { jobs, _, _ in
            await (try await jobs.claim(["old", "old/escaped"], upTo: 2)).release(cleanly: false)
            var sweeping = jobs
            sweeping.recordLifetime = .milliseconds(100)
            try await sweeping.withBatch(of: items, upTo: 1) { _ in }
            try await waitUntil(within: .seconds(20)) { try await jobs.entries().isEmpty }
        }
    }

    @Test func sweepKeepsARecentRecord() async throws {
        try await with { jobs, _, _ in
            await (try await jobs.claim(["a"], upTo: 1)).release(cleanly: false)
            let sweep = jobs.recordSweep(of: .plain)
            let fence = try #require(await RemovalFence.raisingVersion(of: sweep.parent, jobs.client)).fence
            try await sweep.remove(["a"], fence, jobs.client)
            #expect(try await jobs.entries().map(\.id) == ["a"])
        }
    }

    @Test func smallTenantIsServedWhileALargeOneIsAtItsLimit() async throws {
        try await ensemble.with { client, _ in
            let rows = Locked(["large": Set((0..<200).map(String.init)), "small": []])
            let busy = Counter()
            let mayFinish = Promise<Void>()
            @Sendable func work() async throws -> Bool {
                try await importBatches(of: ["large", "small"], limit: 2, client) { tenant in
                    rows.withLock { Array($0[tenant] ?? []) }
                } by: { tenant, batch in
                    if tenant == "large", mayFinish.current == nil {
                        #expect(busy.add() <= 2)
                        await mayFinish.value()
                    }
                    rows.withLock { $0[tenant]?.subtract(batch.items.map(\.id)) }
                }
            }
            try await withThrowingDiscardingTaskGroup { group in
                for number in 1...2 {
                    group.addTask { @Sendable in while try await work() {} }
                    try await waitUntil { busy.value == number }
                }
                rows.withLock { $0["small"] = ["200", "201"] }
                #expect(try await work())
                #expect(rows.withLock { $0.mapValues(\.count) } == ["large": 200, "small": 0])
                mayFinish.resolve(())
            }
            #expect(rows.withLock { $0["large"] } == [])
        }
    }
}
