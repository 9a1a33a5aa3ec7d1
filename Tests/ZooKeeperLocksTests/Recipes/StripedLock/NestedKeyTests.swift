import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Tests a body that requests another key on a stripe that it already holds.
@Suite(.lightweight) struct NestedKeyTests {
    @Test func keyOfTheSameStripeJoinsTheOuterLease() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try client.stripedLock("/orders", stripes: 1)
            try await orders.withLock("a") { outer in
                let token = try await orders.withLock("b") { _ in
                    try await orders.withLocksIfAvailable(["c", "d"], timeout: .seconds(600)) { $0.fencingToken }
                }
                #expect(token == outer.fencingToken)
                try await outer.proveHeld()
                #expect(try await orders.withLockIfAvailable("b") { _ in true } == nil)
                #expect(try await orders.tryAcquire(["b"]) == nil)
            }
            try await expectNoChildren(at: orders.path(of: "a"), client)
        }
    }

    @Test func childTasksThatJoinExcludeEachOther() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try client.stripedLock("/orders", stripes: 1)
            let (inside, finished) = (Counter(), Counter())
            try await orders.withLock("a") { _ in
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for _ in 0..<20 {
                        group.addTask {
                            try await orders.withLock("b") { lease in
                                #expect(inside.add() == 1)
                                try await lease.proveHeld()
                                inside.add(-1)
                                finished.add()
                            }
                        }
                    }
                    try await group.waitForAll()
                }
            }
            #expect(finished.value == 20)
        }
    }

    @Test func heldKeyOrPartlyHeldStripesThrowWouldDeadlock() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try client.stripedLock("/orders", stripes: 2)
            let keys = (0..<20).map { "key-\($0)" }
            let same = keys.filter { orders.stripe(of: $0) == 0 }
            let other = keys.filter { orders.stripe(of: $0) == 1 }[0]
            try await orders.withLock(same[0]) { _ in
                try await orders.withLock(same[1]) { _ in
                    for request in [[same[0]], [same[1]], [same[2], other]] {
                        let error = await #expect(throws: LockError.self) {
                            try await orders.withLocks(request) { _ in }
                        }
                        guard case .wouldDeadlock? = error else { throw error ?? CancellationError() }
                    }
                    try await orders.withLock(other) { _ in try await orders.withLock(same[2]) { _ in } }
                }
            }
        }
    }

    @Test func earlyReleaseKeepsTheStripeUntilTheJoinedCallHasEnded() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try client.stripedLock("/orders", stripes: 1)
            let (hasJoined, isReleased) = (Promise<Void>(), Promise<Void>())
            try await orders.withLock("a") { outer in
                async let joined: Void = orders.withLock("b") { lease in
                    hasJoined.resolve(())
                    await isReleased.value()
                    try await lease.proveHeld()
                }
                await hasJoined.value()
                await outer.release()
                #expect(!outer.isHeld)
                isReleased.resolve(())
                try await joined
                try await expectNoChildren(at: orders.path(of: "a"), client)
            }
        }
    }

    @Test func lossCancelsTheJoinedBody() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let orders = try client.stripedLock("/orders", stripes: 1)
            let error = await #expect(throws: LockError.self) {
                try await orders.withLock("a") { _ in
                    try await orders.withLock("b") { _ in
                        try await ensemble.expireSession(of: client)
                        #expect(Task.isCancelled)
                    }
                }
            }
            guard case .lost(_, .sessionExpired, _)? = error else { throw error ?? CancellationError() }
        }
    }

    /// A path with four stripes, and a lock that also accepts six.
    private struct Transition {
        let lock: StripedLock
        /// A key in stripe 0 of both layouts.
        let outer: String
        /// A key in stripe 0 only with six stripes.
        let inner: String

        init(_ client: ZooKeeperClient) throws {
            lock = try client.stripedLock("/orders", stripes: 6, replacing: 4)
            let keys = (0..<1000).map { "key-\($0)" }.filter { StripeLayout(count: 6).stripe(of: $0) == 0 }
            outer = try #require(keys.first { StripeLayout(count: 4).stripe(of: $0) == 0 })
            inner = try #require(keys.first { StripeLayout(count: 4).stripe(of: $0) != 0 })
        }

        /// Does what another task does if its response dates from when the path had six stripes.
        func recordStaleLayout() { lock.transition?.record(StripeLayout(count: 6)) }
    }

    @Test func nestedCallLocksItsKeyAlthoughAnotherTaskRecordedAStaleLayout() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try Transition(client)
            let earlier = try await orders.lock.acquire([orders.outer])
            let call = Task {
                try await orders.lock.withLock(orders.outer) { _ in
                    try await orders.lock.withLock(orders.inner) { $0.node.parent }
                }
            }
            try await waitForChildren(of: orders.lock.path(of: orders.outer), client, count: 2)
            let stripe = orders.lock.path(of: orders.inner)
            orders.recordStaleLayout()
            await earlier.release()
            #expect(try await call.value == stripe)
        }
    }

    @Test func nestedAcquireReportsNoDeadlockAlthoughAnotherTaskRecordedAStaleLayout() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try Transition(client)
            try await orders.lock.withLock(orders.outer) { outer in
                orders.recordStaleLayout()
                let inner = try await orders.lock.acquire([orders.inner])
                #expect(inner.node.parent != outer.node.parent)
                await inner.release()
            }
        }
    }
}
