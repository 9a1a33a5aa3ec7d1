import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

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
}
