import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Tests leases under faults. A holder's lease must end before the lock is granted to another client.
    @Suite(.startsServers, .serialized, .toleratesSchedulingDelay(upTo: .milliseconds(50))) struct Leases {
        /// Runs `body` with an ensemble in which a partitioned follower keeps responding to reads and pings for 10 s.
        private func withLongSyncLimit<R: Sendable>(
            _ body: (PartitionableEnsemble, _ leader: TestServer, _ follower: TestServer) async throws -> R
        ) async throws -> R {
            var configuration = TestEnsemble.Configuration()
            configuration.tickTime = .milliseconds(500)
            configuration.syncLimit = 20
            return try await PartitionableEnsemble.with(configuration: configuration) { partitionable in
                let leader = try await partitionable.ensemble.leader()
                let follower = try #require(try await partitionable.ensemble.followers().first)
                return try await body(partitionable, leader, follower)
            }
        }

        @Test func `A waiter notified late of a release is not granted the lock until a quorum write succeeds`()
            async throws
        {
            try await withLongSyncLimit { partitionable, leader, follower in
                let timeout = Duration.seconds(4)
                try await ZooKeeperClient.with(.quiet(leader.connectString)) { observer in
                    try await FaultProxy.with(to: follower) { proxy in
                        let held = try await observer.lock("/turn").acquire()
                        let client = try await ZooKeeperClient.connect(
                            .quiet(proxy.connectString, sessionTimeout: timeout))
                        let lock = try client.lock("/turn")
                        let granted = Counter()
                        let waiter = Task {
                            let lease = try await lock.acquire()
                            granted.add()
                            return lease
                        }
                        try await waitForChildren(of: lock.path, observer, count: 2)
                        // Wait until heartbeats have confirmed the waiter's lease.
                        try await Task.sleep(for: timeout)
                        // The follower sends the watch event for the release, but the proxy delays it until the lease
                        // has expired.
                        await proxy.freeze(.toClient)
                        await held.release()
                        try await Task.sleep(for: .milliseconds(200))
                        await partitionable.isolate(follower)
                        // The lease ends at most half a timeout after the last heartbeat. The client closes the
                        // connection after 2/3 of the timeout.
                        try await Task.sleep(for: timeout * 0.57 - .milliseconds(200))
                        await proxy.thaw(.toClient)
                        // The waiter now knows that it is first, but its quorum write hangs. It must not be granted the
                        // lock while its znode is at the head of the queue on the leader, or after the leader deletes
                        // it.
                        let watch = observer.childrenChanges(of: lock.path)
                        for try await names in watch where names.isEmpty { break }
                        #expect(granted.value == 0, "the lock was granted through a partitioned follower")
                        await partitionable.heal()
                        let lease = try await waiter.value
                        #expect(lease.isHeld, .timing)
                        #expect(lease.fencingToken > held.fencingToken)
                        try await lease.proveHeld()
                        await lease.release()
                        await client.close()
                    }
                }
            }
        }

        /// Waits until the lease depends on heartbeats instead of the handshake, and a heartbeat has just completed.
        private func untilConfirmed(_ lease: Lease, sessionTimeout: Duration) async throws {
            try await Task.sleep(for: sessionTimeout / 3)
            for _ in 0..<2 {
                let end = lease.validUntil
                while lease.validUntil == end {
                    try await Task.sleep(for: .milliseconds(5))
                    // If a machine stall lost the lease, it will never be extended, so throw instead of looping.
                    try lease.checkHeld()
                }
            }
        }

        // After the outage, the rest of the tolerance must cover the reconnect and its first heartbeat.
        @Test func `A lease survives and reports a disconnect within the tolerance`() async throws {
            try await TestServer.with { server in
                try await FaultProxy.with(to: server) { proxy in
                    let timeout = Duration.seconds(6)
                    try await ZooKeeperClient.with(.quiet(proxy.connectString, sessionTimeout: timeout)) { client in
                        let session = client.sessionID
                        let value = try await client.lock("/lock").withLock { lease in
                            var events = lease.events.makeAsyncIterator()
                            try await untilConfirmed(lease, sessionTimeout: timeout)
                            await proxy.refuse()
                            await proxy.cut()
                            #expect(await events.next() == .suspended, .timing)
                            try await Task.sleep(for: timeout / 5)
                            #expect(lease.isHeld, .timing)
                            await proxy.accept()
                            #expect(await events.next() == .restored, .timing)
                            // After another half timeout, the lease from before the outage would have expired.
                            try await Task.sleep(for: timeout / 2)
                            try await lease.proveHeld()
                            #expect(!Task.isCancelled, .timing)
                            return 42
                        }
                        #expect(value == 42)
                        #expect(client.sessionID == session, .timing)
                    }
                }
            }
        }

        @Test func `A disconnect ends the lease only after the tolerance has passed`() async throws {
            try await TestServer.with { server in
                try await FaultProxy.with(to: server) { proxy in
                    let timeout = Duration.seconds(3)
                    try await ZooKeeperClient.with(.quiet(proxy.connectString, sessionTimeout: timeout)) { client in
                        let lease = try await client.lock("/lock").acquire()
                        var events = lease.events.makeAsyncIterator()
                        try await untilConfirmed(lease, sessionTimeout: timeout)
                        let start = ContinuousClock.now
                        await proxy.refuse()
                        await proxy.cut()
                        #expect(await events.next() == .suspended, .timing)
                        #expect(lease.validUntil - .now < timeout)
                        #expect(await events.next() == .lost(.leaseExpired), .timing)
                        let outage = ContinuousClock.now - start
                        print("without a connection the lease lasted \(outage / timeout) of the session timeout")
                        // The lease lasts between 1/3 of the timeout, after a long hold, and 3/4 at best.
                        #expect(outage > timeout / 5 && outage < timeout * 0.75, .timing)
                        #expect(throws: LockError.self) { try lease.checkHeld() }
                        await proxy.pass()
                        await lease.release()
                        // The session is still alive; only its lease has expired.
                        #expect(try await client.lock("/lock").acquire(timeout: .seconds(10)).isHeld, .timing)
                    }
                }
            }
        }

        @Test func `Killing the leader preserves mutual exclusion and FIFO order`() async throws {
            var configuration = TestEnsemble.Configuration()
            configuration.tickTime = .milliseconds(500)
            try await TestEnsemble.with(configuration: configuration) { ensemble in
                let clients = try await withThrowingTaskGroup(of: ZooKeeperClient.self) { group in
                    for _ in 0..<6 {
                        group.addTask {
                            try await .connect(.quiet(ensemble.connectString, sessionTimeout: .seconds(10)))
                        }
                    }
                    return try await group.reduce(into: []) { $0.append($1) }
                }
                let grants = Recorder<(rank: Int, token: FencingToken)>()
                let inside = Counter()
                let first = try await clients[0].lock("/lock").acquire()
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for rank in 1..<clients.count {
                        let lock = try clients[rank].lock("/lock")
                        group.addTask {
                            try await lock.withLock { lease in
                                #expect(inside.add() == 1)
                                defer { inside.add(-1) }
                                #expect(grants.all.allSatisfy { $0.rank < rank && $0.token < lease.fencingToken })
                                grants.append((rank, lease.fencingToken))
                                try await Task.sleep(for: .milliseconds(50))
                            }
                        }
                        try await waitForChildren(of: lock.path, clients[0], count: rank + 1)
                    }
                    try await ensemble.leader().kill()
                    // A new leader must have been elected by the time this returns, or the lease would have expired.
                    try await first.proveHeld()
                    await first.release()
                    try await group.waitForAll()
                }
                #expect(grants.all.map(\.rank) == Array(1..<clients.count))
                for client in clients { await client.close() }
            }
        }

        @Test func `A hundred waiters are granted the lock in order despite repeated disconnects`() async throws {
            try await TestServer.with { server in
                try await FaultProxy.with(to: server) { proxy in
                    try await ZooKeeperClient.with(.quiet(server.connectString)) { observer in
                        let order = Recorder<FencingToken>()
                        let clients = try await withThrowingTaskGroup(of: ZooKeeperClient.self) { group in
                            for _ in 0..<20 { group.addTask { try await .connect(.quiet(proxy.connectString)) } }
                            return try await group.reduce(into: []) { $0.append($1) }
                        }
                        let storm = Task {
                            let end = ContinuousClock.now + .seconds(30)
                            while ContinuousClock.now < end, !Task.isCancelled {
                                try await Task.sleep(for: .milliseconds(200))
                                await proxy.cut()
                            }
                        }
                        let granted = Counter()
                        let lost = Counter()
                        await withTaskGroup(of: Void.self) { group in
                            for number in 0..<100 {
                                let client = clients[number % clients.count]
                                group.addTask {
                                    while true {
                                        do {
                                            try await client.lock("/lock").withLock { lease in
                                                order.append(lease.fencingToken)
                                                try await Task.sleep(for: .milliseconds(200))
                                            }
                                            granted.add()
                                            return
                                        } catch LockError.lost(_, let reason, _) {
                                            print("lost: \(reason)")
                                            lost.add()
                                        } catch {
                                            Issue.record(error)
                                            return
                                        }
                                    }
                                }
                            }
                        }
                        storm.cancel()
                        _ = await storm.result
                        print(
                            "\(granted.value) granted, \(lost.value) lost, \(proxy.counters.connections) connections"
                        )
                        #expect(granted.value == 100, .timing)
                        #expect(order.all == order.all.sorted())
                        // Znodes that were released while disconnected are deleted in the background, so keep the
                        // clients open.
                        try await expectNoChildren(at: NodePath("/lock"), observer)
                        for client in clients { await client.close() }
                    }
                }
            }
        }
    }
}
