import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// Tests a rolling change of a lock's stripe count, during which the old and new versions of an application run side by
/// side with different counts.
@Suite(.lightweight) struct StripeTransitionTests {
    /// Checks that no two workers hold the same key, and counts the rounds that each worker completes.
    final class ExclusionChecker: Sendable {
        private let held = Locked<Set<String>>([])
        private let rounds = Locked<(done: [Int], awaited: [(worker: Int, count: Int, promise: Promise<Void>)])>(
            ([], []))

        func enter(_ keys: [String]) {
            for key in keys {
                let isFree = held.withLock { $0.insert(key).inserted }
                #expect(isFree, "two workers hold \(key)")
            }
        }

        func leave(_ keys: [String]) { held.withLock { $0.subtract(keys) } }

        func finishRound(_ worker: Int) {
            let reached = rounds.withLock { rounds in
                while rounds.done.count <= worker { rounds.done.append(0) }
                rounds.done[worker] += 1
                let done = rounds.done[worker]
                return rounds.awaited.filter { $0.worker == worker && $0.count == done }.map(\.promise)
            }
            for promise in reached { promise.resolve(()) }
        }

        /// Waits until `worker` has completed `count` more rounds.
        func wait(for worker: Int, toCompleteRounds count: Int) async {
            let promise = Promise<Void>()
            rounds.withLock { rounds in
                let done = worker < rounds.done.count ? rounds.done[worker] : 0
                rounds.awaited.append((worker, done + count, promise))
            }
            await promise.value()
        }
    }

    private static func work(
        _ worker: Int, _ lock: StripedLock, _ checker: ExclusionChecker, while shouldContinue: @Sendable () -> Bool
    ) async throws {
        var round = worker
        while shouldContinue() {
            round += 1
            let keys = round % 3 == 0 ? ["k\(round % 7)", "k\((round + 3) % 7)"] : ["k\(round % 7)"]
            try await lock.withLocks(keys) { _ in
                checker.enter(keys)
                await Task.yield()
                checker.leave(keys)
            }
            checker.finishRound(worker)
        }
    }

    @Test(arguments: TestSelection.sample(oneIn: 3, of: [(3, 8), (8, 3), (1, 5)]))
    func keysStayMutuallyExclusiveDuringResize(old: Int, new: Int) async throws {
        let ensemble = MemoryEnsemble()
        let checker = ExclusionChecker()
        let stopSignal = Counter()
        let path = "/orders"
        try await within(.seconds(120)) {
            try await withThrowingTaskGroup { group in
                // The old-version workers run until the new stripe count makes their requests fail.
                let oldWorkers = (0..<3).map { worker in
                    Task {
                        try await ensemble.with { client in
                            try await Self.work(worker, try client.stripedLock(path, stripes: old), checker) { true }
                        }
                    }
                }
                for worker in 3..<6 {
                    group.addTask {
                        try await ensemble.with { client in
                            let lock = try client.stripedLock(path, stripes: new, replacing: old)
                            try await Self.work(worker, lock, checker) { stopSignal.value == 0 }
                            #expect(lock.path(of: "k1").parent == lock.path)
                        }
                    }
                }
                try await ensemble.with { client in
                    for worker in 0..<6 { await checker.wait(for: worker, toCompleteRounds: 5) }
                    try await client.changeStripes(of: path, to: new)
                    let mismatch = LockError.stripesDisagree(
                        try NodePath(path), expected: StripeLayout(count: old), found: StripeLayout(count: new))
                    for old in oldWorkers { await #expect(throws: mismatch) { try await old.value } }
                    for worker in 3..<6 { await checker.wait(for: worker, toCompleteRounds: 5) }
                    stopSignal.add()
                }
                try await group.waitForAll()
            }
        }
        try await ensemble.with { client in
            #expect(StripeLayout(try await client.get(NodePath(path)).data) == StripeLayout(count: new))
            try await client.stripedLock(path, stripes: new).withLocks(["k1", "k2", "k3"]) { _ in }
        }
    }

    @Test func stripeCountMismatchErrorSuggestsResize() async throws {
        try await MemoryEnsemble().with { client in
            try await client.stripedLock("/orders", stripes: 2).withLock("a") { _ in }
            let error = await #expect(throws: LockError.self) {
                try await client.stripedLock("/orders", stripes: 4).acquire(["a"])
            }
            #expect("\(error as Any)".contains("zklock change --stripes 4 /orders"))
            try await client.lock("/lock").withLock { _ in }
            await #expect(throws: LockError.self) { try await client.changeStripes(of: "/lock", to: 4) }
        }
    }

    /// A resize deletes all contenders under the path, so it must wait until none of them holds a lock.
    @Test func resizeWaitsForLockOnParentPath() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try client.stripedLock("/orders", stripes: 2)
            try await client.changeStripes(of: "/orders", to: 2)
            let lease = try await client.lock("/orders").acquire()
            await #expect(throws: LockError.self) {
                try await client.changeStripes(of: "/orders", to: 4, timeout: .zero)
            }
            try await lease.proveHeld()
            try await waitForChildren(of: orders.path, client, count: 1)

            async let change: Void = client.changeStripes(of: "/orders", to: 4)
            try await waitForChildren(of: orders.path, client, count: 2)
            // The holder of the path can still lock a key while the resize is waiting.
            try await orders.withLock("a") { _ in }
            try await lease.proveHeld()
            await lease.release()
            try await change
            #expect(StripeLayout(try await client.get(orders.path).data) == StripeLayout(count: 4))
            try await expectNoChildren(at: orders.path, client)
        }
    }

    @Test func failedResizeReleasesParentPath() async throws {
        try await MemoryEnsemble().with { client in
            try await client.stripedLock("/orders", stripes: 2).withLock("a") { _ in
                await #expect(throws: LockError.self) {
                    try await client.changeStripes(of: "/orders", to: 4, timeout: .zero)
                }
                try await client.lock("/orders").withLock(timeout: .seconds(600)) { _ in }
            }
        }
    }
}
