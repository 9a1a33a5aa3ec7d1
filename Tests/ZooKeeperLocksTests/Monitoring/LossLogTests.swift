import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

@Suite(.lightweight) struct LossLogTests {
    private let ensemble = MemoryEnsemble()
    private let lines = Recorder<String>()

    private func withClient(_ body: (ZooKeeperClient) async throws -> Void) async throws {
        let client = try await ensemble.connect(MemoryEnsemble.testConfiguration.logging(to: lines))
        try await body(client)
        await client.close()
    }

    private func losses() async -> [String] {
        await flushLog()
        return lines.all.filter { $0.contains("zookeeper.lock.held-for") }
    }

    @Test(arguments: [DistributedLock.Fairness.strict, .perProcess(maxConsecutive: 4)])
    func brokenLockIsLoggedOnceWithItsPathReasonTokenAndName(fairness: DistributedLock.Fairness) async throws {
        try await withClient { client in
            var options = KeyedLock.Options(label: "shop\u{1B}", fairness: fairness)
            options.metricsName = "orders"
            let orders = try client.keyedLock("/orders", options: options)
            try await orders.withLock("1") { _ in }
            let lease = try await orders.acquire("4711")
            try await orders.lock(for: "4711").break(token: lease.fencingToken)
            for await _ in lease.events {}
            await lease.release()
            let logged = await losses()
            try #require(logged.count == 1)
            #expect(logged[0].hasPrefix("warning lost a lock, because another client broke the lock"))
            for field in [
                #"path": /orders/4711"#, #"reason": node_deleted"#, #"token": \#(lease.fencingToken)"#,
                #"name": orders"#, #"recipe": keyed_lock"#, #"label": shop?"#,
            ] {
                #expect(logged[0].contains(field), "\(logged[0])")
            }
        }
    }

    @Test func loggedHoldTimeIsMeasuredFromTheGrant() async throws {
        try await withClient { client in
            let previous = try await client.lock("/lock").acquire()
            async let waiter = client.lock("/lock", options: .init(maximumHold: .seconds(1))).acquire()
            try await waitForChildren(of: previous.path, client, count: 2)
            // Let the wait last long enough to be noticed if it were counted.
            #expect(try await client.lock("/lock").tryAcquire(timeout: max(busyTimeout, .milliseconds(300))) == nil)
            let start = ContinuousClock.now
            await previous.release()
            let lease = try await waiter
            let line = try await lines.line(containing: "held_too_long")
            let seconds = try #require(Double(line.split(separator: #"held-for": "#)[1].prefix { $0 != " " }))
            #expect(seconds >= 0.999 && .seconds(seconds) <= .now - start + .milliseconds(1))
            await lease.release()
        }
    }

    @Test func expiryOfManyLocksIsSummarizedWithoutHidingOtherLocks() async throws {
        try await withClient { client in
            let orders = try client.keyedLock("/orders")
            var leases: [Lease] = []
            for key in 0..<200 { leases.append(try await orders.acquire("\(key)")) }
            leases.append(try await client.multiLock(["/a", "/b"]).acquire())
            try await ensemble.expireSession(of: client)
            try await waitUntil {
                let counts = lines.all.filter { $0.contains("lost further locks") }.compactMap {
                    Int($0.split(separator: #"losses": "#)[1].prefix(while: \.isNumber))
                }
                return await counts.reduce(0, +) + losses().count == 201
            }
            let logged = await losses()
            #expect(logged.count < 100)
            #expect(logged.count { $0.contains("multi_lock") && $0.contains(#"count": 2"#) } == 1)
            for lease in leases { await lease.release() }
        }
    }

    @Test func lossThatOnlyAFailedWriteRevealsIsLogged() async throws {
        try await withClient { client in
            await #expect(throws: LockError.self) {
                try await client.runOnce("/result").value { lease in
                    try await client.delete(lease.node)
                    return []
                }
            }
            let writer = try await client.readWriteLock("/lock").writeLock.acquire()
            try await client.delete(writer.node)
            await #expect(throws: LockError.self) { try await writer.downgrade() }
            await writer.release()
            #expect(await losses().count { $0.contains("node_deleted") } == 2)
        }
    }

    /// After a pause, the deletion that the end of the session caused can be handled before the overdue lease timer.
    @Test func deletionAfterTheLeaseHasExpiredIsReportedAsTheExpiry() async throws {
        try await withClient { client in
            let lease = try await client.lock("/lock").acquire()
            let events = lease.events
            lease.contender.state.withLock { $0.expiredAt = .now }
            try await client.delete(lease.node)
            #expect(await events.first { _ in true } == .lost(.leaseExpired))
            await lease.release()
        }
    }

    @Test func lostItemAndLostBatchAreLogged() async throws {
        // Only a heartbeat detects the deletion.
        let configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(24))
        try await ensemble.with(configuration.logging(to: lines)) { client in
            let batch = try await client.batchClaim("/rows").claim(["a", "b", "c"], upTo: 3)
            try await client.delete(batch.claimed[0].paths.receipt)
            #expect(try await lines.line(containing: "node_deleted").contains(#"item": a"#))
            try await ensemble.expireSession(of: client)
            let line = try await lines.line(containing: "session_expired")
            #expect(line.contains(#"item": b"#) && line.contains(#"count": 2"#), "\(line)")
        }
    }

    @Test func limiterGivesEachGroupItsOwnAllowanceUpToATotal() {
        var limiter = LossLogLimiter()
        let start = Uptime.now
        func record(_ name: Int, after seconds: Int = 0) -> LossLogLimiter.Verdict {
            limiter.record(.leaseExpired, in: .init(recipe: .lock, name: "\(name)"), at: start + .seconds(seconds))
        }
        #expect(
            (0..<12).map { _ in record(0) }
                == Array(repeating: .log, count: 10) + [.count(isFirst: true), .count(isFirst: false)])
        #expect((1...200).count { record($0, after: 9) == .log } == 90)
        #expect(limiter.takeSummary() == [.init(recipe: .lock, cause: .leaseExpired): 112])
        #expect(record(0, after: 9) == .count(isFirst: true))
        #expect(record(0, after: 10) == .log)
    }
}
