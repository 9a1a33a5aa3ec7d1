import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests batch claims against an in-memory ensemble.
@Suite(.lightweight) struct BatchClaimTests {
    static func items(_ range: Range<Int>) -> [String] { range.map { "row-\($0)" } }

    /// Returns the claim and attempt znodes that remain under the recipe's path.
    static func leftovers(_ recipe: BatchClaim) async throws -> [String] {
        var names: [String] = []
        for parent in ["claims", "attempts"] {
            names += try await recipe.client.children(recipe.path.appending(parent)).map { "\(parent)/\($0)" }
        }
        return names
    }

    @Test func claimedItemsAreExclusiveUntilReleased() async throws {
        try await MemoryEnsemble().with { client in
            let jobs = try client.batchClaim("/jobs/rows")
            let batch = try await jobs.claim(Self.items(0..<10), upTo: 4)
            #expect(batch.items.map(\.id) == Self.items(0..<4))
            #expect(batch.items.allSatisfy { $0.attempt == 1 && $0.previousOwner == nil })
            #expect(batch.isHeld)
            for item in batch.items { try batch.checkHeld(item.id) }
            // A second batch gets the remaining items. Batches exclude each other even within one session.
            let second = try await jobs.claim(Self.items(0..<10), upTo: 100)
            #expect(second.items.map(\.id) == Self.items(4..<10))
            #expect(try await jobs.claim(Self.items(0..<10), upTo: 1).isEmpty)
            await batch.release("row-2")
            #expect(throws: LockError.released(try NodePath("/jobs/rows/claims/row-2"))) {
                try batch.checkHeld("row-2")
            }
            try batch.checkHeld("row-3")
            let third = try await jobs.claim(Self.items(0..<10), upTo: 100)
            #expect(third.items.map(\.id) == ["row-2"])
            #expect(third.items[0].fencingToken > batch.items[2].fencingToken)
            #expect(third.items[0].attempt == 1)
            for batch in [batch, second, third] { await batch.release() }
            #expect(try await Self.leftovers(jobs) == [])
        }
    }

    /// Deletes the attempt record the way `zkCli.sh deleteall` would, while the item is still claimed.
    @Test func releaseFreesItemWhoseRecordWasDeletedManually() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let jobs = try client.batchClaim("/jobs")
            let batch = try await jobs.claim(["a"], upTo: 1)
            let record = try NodePath("/jobs/attempts/a")
            for mark in try await client.children(record) { try await client.delete(record.appending(mark)) }
            try await client.delete(record)
            await batch.release()
            #expect(try await Self.leftovers(jobs) == [])
            try await ensemble.with { other in
                let next = try await other.batchClaim("/jobs").claim(["a"], upTo: 1)
                #expect(next.count == 1)
                await next.release()
            }
        }
    }

    @Test func forgetDoesNotDeleteForeignData() async throws {
        try await MemoryEnsemble().with { client in
            let path = try NodePath("/exams/attempts/ann")
            try await client.setOrCreate(path, data: Array("an essay".utf8))
            await expect(.invalidArgument) { try await client.batchClaim("/exams").forget("ann") }
            #expect(try await client.get(path).data == Array("an essay".utf8))
        }
    }

    @Test func emptyClaimsSucceedAndInvalidArgumentsAreRejected() async throws {
        try await MemoryEnsemble().with { client in
            let jobs = try client.batchClaim("/jobs")
            #expect(try await jobs.claim([], upTo: 5).isEmpty)
            #expect(try await jobs.claim(["a"], upTo: 0).isEmpty)
            let long = String(repeating: "x", count: KeyedLock.maximumKeyLength + 1)
            for items in [["a", ""], ["a", "b", "a"], [long]] {
                let error = await #expect(throws: LockError.self) { try await jobs.claim(items, upTo: 1) }
                #expect(error?.session?.code == .invalidArgument, "\(items): \(error as Any)")
                #expect(error?.session?.detail.isEmpty == false)
            }
            let error = await #expect(throws: LockError.self) { try await jobs.claim(["a"], upTo: -1) }
            #expect(error?.session?.code == .invalidArgument)
            // The arguments were rejected before any request was sent.
            #expect(try await client.exists(jobs.path) == nil)
            // These names are unusual but valid.
            let odd = ["zookeeper", "a b", "é", "e\u{301}", "%2F", "claims"]
            let batch = try await jobs.claim(odd, upTo: 10)
            #expect(batch.items.map(\.id) == odd)
            for item in odd { try batch.checkHeld(item) }
            await batch.release()
            await expect(.invalidArgument) { try client.batchClaim("/") }
        }
    }

    @Test func unfinishedItemReportsAttemptCountAndPreviousOwner() async throws {
        let ensemble = MemoryEnsemble()
        let first = try await ensemble.connect()
        let second = try await ensemble.connect()
        var options = BatchClaim.Options()
        options.label = "importer-1"
        let batch = try await first.batchClaim("/jobs", options: options).claim(["a", "b", "c"], upTo: 3)
        await batch.release("b")
        try await ensemble.expireSession(of: first)
        let jobs = try second.batchClaim("/jobs")
        let left = try await jobs.entries()
        #expect(left.map(\.id) == ["a", "c"])
        #expect(left.allSatisfy { !$0.isHeld && $0.attempt == 1 && $0.owner?.label == "importer-1" })
        let next = try await jobs.claim(["a", "b", "c"], upTo: 3)
        #expect(next.items.map(\.attempt) == [2, 1, 2])
        #expect(next.items.map { $0.previousOwner?.label } == ["importer-1", nil, "importer-1"])
        #expect(next.items[0].fencingToken > batch.items[0].fencingToken)
        // An unclean release also counts as an unfinished attempt.
        await next.release("a", cleanly: false)
        let third = try await jobs.claim(["a"], upTo: 1)
        #expect(third.items[0].attempt == 3)
        await third.release()
        let fourth = try await jobs.claim(["a"], upTo: 1)
        #expect(fourth.items[0].attempt == 1)
        await fourth.release()
        await next.release()
        #expect(try await Self.leftovers(jobs) == [])
        await first.close()
        await second.close()
    }

    @Test func entriesReportOwnerTokenAndClaimTime() async throws {
        try await MemoryEnsemble().with { client in
            var options = BatchClaim.Options()
            options.label = "importer-7"
            let jobs = try client.batchClaim("/jobs", options: options)
            #expect(try await jobs.entries().isEmpty)
            let batch = try await jobs.claim(["b", "a"], upTo: 2)
            let entries = try await jobs.entries()
            #expect(entries.map(\.id) == ["a", "b"])
            #expect(entries.allSatisfy { $0.isHeld && $0.owner?.label == "importer-7" && $0.attempt == 1 })
            #expect(entries.map(\.fencingToken) == batch.items.reversed().map(\.fencingToken))
            #expect(abs(entries[0].since - Owner.milliseconds) < 60_000)
            #expect(try await jobs.forget("a") == false)
            await batch.release("a", cleanly: false)
            #expect(try await jobs.entry(for: "a")?.isHeld == false)
            #expect(try await jobs.forget("a"))
            #expect(try await jobs.entry(for: "a") == nil)
            await batch.release()
        }
    }

    @Test func guardedTransactionCommitsOnlyWhileItemIsHeld() async throws {
        try await MemoryEnsemble().with { client in
            let jobs = try client.batchClaim("/jobs")
            try await client.create(NodePath("/data"))
            let batch = try await jobs.claim(["a", "b"], upTo: 2)
            var transaction = Transaction()
            transaction.set(try NodePath("/data"), data: [1])
            let a = try batch.guard(transaction, for: "a")
            let b = try batch.guard(transaction, for: "b")
            try await client.commit(a)
            await batch.release("a")
            await expect(.noNode) { try await client.commit(a) }
            // The guard also fails after another batch has claimed the item.
            let next = try await jobs.claim(["a"], upTo: 1)
            await expect(.noNode) { try await client.commit(a) }
            try await client.commit(b)
            #expect(throws: LockError.self) { try batch.guard(transaction, for: "a") }
            #expect(throws: LockError.self) { try batch.guard(transaction, for: "nowhere") }
            // Delete the claim manually and let another batch try to claim the item. Releasing the original batch must
            // not affect the new owner.
            try await client.delete(NodePath("/jobs/claims/b"))
            let newOwner = try await jobs.claim(["b"], upTo: 1)
            #expect(newOwner.items.map(\.attempt) == [] || newOwner.items[0].attempt == 2)
            await batch.release()
            for item in newOwner.items { try newOwner.checkHeld(item.id) }
            await newOwner.release()
            await next.release()
            #expect(try await Self.leftovers(jobs) == [])
        }
    }

    @Test func sessionExpiryLosesBatch() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let batch = try await client.batchClaim("/jobs").claim(["a", "b"], upTo: 2)
            let events = batch.events
            try await ensemble.expireSession(of: client)
            var last: ClaimEvent?
            for await event in events { last = event }
            #expect(last == .lost(.sessionExpired))
            #expect(!batch.isHeld && batch.remaining.isEmpty)
            #expect(throws: LockError.self) { try batch.checkHeld("a") }
            await batch.release()
        }
    }

    /// A claim that is waiting for a connection may find that its session has already expired.
    @Test func pendingClaimContinuesInNextSession() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let jobs = try client.batchClaim("/jobs")
            await (try await jobs.claim(["a"], upTo: 1)).release()
            let session = client.sessionID
            let states = client.states
            try await ensemble.disconnect(client)
            _ = await first(of: states) { $0 == .suspended }
            let claim = await startedTask { try await jobs.claim(["a", "b"], upTo: 2, timeout: .seconds(240)) }
            try await ensemble.expireSession(of: client)
            try await ensemble.reconnect(client)
            let batch = try await claim.value
            #expect(client.sessionID != session)
            #expect(batch.isHeld)
            for item in batch.items { try batch.checkHeld(item.id) }
            // No request was sent in the expired session, so no attempt was counted.
            #expect(batch.items.map(\.attempt) == [1, 1])
            await batch.release()
            #expect(try await Self.leftovers(jobs) == [])
        }
    }

    @Test func exceedingMaximumHoldFreesItemsForOtherWorkers() async throws {
        try await MemoryEnsemble().with { client in
            var options = BatchClaim.Options()
            // Long enough for this task to subscribe to the events first, even on a busy machine.
            options.maximumHold = .seconds(8)
            let stuck = try await client.batchClaim("/jobs", options: options).claim(["a", "b"], upTo: 2)
            var events: [ClaimEvent] = []
            for await event in stuck.events { events.append(event) }
            #expect(events.count == 2)
            if case .holdEnds = events.first {} else { Issue.record("\(events)") }
            #expect(events.last == .lost(.heldTooLong))
            let jobs = try client.batchClaim("/jobs")
            try await waitForChildren(of: NodePath("/jobs/claims"), client, count: 0)
            let next = try await jobs.claim(["a", "b"], upTo: 2)
            #expect(next.items.map(\.attempt) == [2, 2])
            await next.release()
            await stuck.release()
            #expect(try await Self.leftovers(jobs) == [])
        }
    }

    /// The session survives, but the client cannot know that while it is disconnected. The work on the batch may be
    /// incomplete, so its items count as unfinished.
    @Test func disconnectedBatchIsLostBeforeSessionExpires() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let jobs = try client.batchClaim("/jobs")
            let batch = try await jobs.claim(["a", "b"], upTo: 2)
            let session = client.sessionID
            let events = batch.events
            try await ensemble.disconnect(client)
            #expect(batch.validUntil < .now + client.sessionTimeout)
            // This is within the stop margin, so the batch is lost now.
            try client.expireLease(after: .seconds(25))
            var received: [ClaimEvent] = []
            for await event in events { received.append(event) }
            #expect(received == [.suspended, .lost(.leaseExpired)])
            #expect(.now < batch.validUntil)
            #expect(throws: LockError.self) { try batch.checkHeld("a") }
            try await ensemble.reconnect(client)
            _ = await first(of: client.states) { $0 == .connected }
            // Releasing the lost batch frees its items and records them as unfinished.
            await batch.release()
            try await expectNoChildren(at: NodePath("/jobs/claims"), client)
            let next = try await jobs.claim(["a", "b"], upTo: 2)
            #expect(next.items.map(\.attempt) == [2, 2])
            #expect(client.sessionID == session)
            await next.release()
        }
    }

    @Test func withBatchReleasesRemainingItemsAndCancelsBodyOnLoss() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let jobs = try client.batchClaim("/jobs")
            let count = try await jobs.withBatch(of: ["a", "b"], upTo: 2) { batch in
                await batch.release("a")
                return batch.count
            }
            #expect(count == 2)
            #expect(try await Self.leftovers(jobs) == [])
            struct Broken: Error {}
            await #expect(throws: Broken.self) {
                try await jobs.withBatch(of: ["a", "b"], upTo: 2) { batch in
                    await batch.release("a")
                    throw Broken()
                }
            }
            #expect(try await jobs.entries().map(\.id) == ["b"])
            let error = await #expect(throws: LockError.self) {
                try await jobs.withBatch(of: ["a"], upTo: 2) { _ in
                    try await ensemble.expireSession(of: client)
                    try await Task.sleep(for: .seconds(60))
                }
            }
            if case .lost(_, .sessionExpired, _) = error {} else { Issue.record("\(error as Any)") }
        }
    }

    @Test func droppedBatchIsReleasedAsUnfinished() async throws {
        try await MemoryEnsemble().with { client in
            let jobs = try client.batchClaim("/jobs")
            _ = try await jobs.claim(["a", "b"], upTo: 2)
            // The dropped batch's deletes were sent earlier in the same session, so they are applied before this claim.
            let next = try await jobs.claim(["a", "b"], upTo: 2)
            #expect(next.items.map(\.attempt) == [2, 2])
            await next.release()
        }
    }
}
