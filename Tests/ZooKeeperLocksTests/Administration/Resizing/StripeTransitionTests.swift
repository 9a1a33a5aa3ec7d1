import Locking
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Programs of two versions that know different numbers of stripes, at the same time, and the change from one to the other.
@Suite(.light) struct StripeTransitionTests {
    /// Who holds which key.
    final class Judge: Sendable {
        private let held = Locked<Set<String>>([])
        private let rounds = Locked<(done: [Int], awaited: [(worker: Int, count: Int, promise: Promise<Void>)])>(
            ([], []))

        func enter(_ keys: [String]) {
            for key in keys {
                let isFree = held.withLock { $0.insert(key).inserted }
                #expect(isFree, "two hold \(key)")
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

        /// Waits until a worker has done so many rounds more.
        func until(_ worker: Int, doesAnother count: Int) async {
            let promise = Promise<Void>()
            rounds.withLock { rounds in
                let done = worker < rounds.done.count ? rounds.done[worker] : 0
                rounds.awaited.append((worker, done + count, promise))
            }
            await promise.value()
        }
    }

    private static func work(
        _ worker: Int, _ lock: StripedLock, _ judge: Judge, while isOn: @Sendable () -> Bool
    ) async throws {
        var round = worker
        while isOn() {
            round += 1
            let keys = round % 3 == 0 ? ["k\(round % 7)", "k\((round + 3) % 7)"] : ["k\(round % 7)"]
            try await lock.withLocks(keys) { _ in
                judge.enter(keys)
                await Task.yield()
                judge.leave(keys)
            }
            judge.finishRound(worker)
        }
    }

    @Test(arguments: [(3, 8), (8, 3), (1, 5)])
    func neverDoTwoHoldOneKey(old: Int, new: Int) async throws {
        let ensemble = MemoryEnsemble()
        let judge = Judge()
        let isOver = Counter()
        let path = "/orders"
        try await within(.seconds(120)) {
            try await withThrowingTaskGroup { group in
                // Until they are refused.
                let olds = (0..<3).map { worker in
                    Task {
                        try await ensemble.with { client in
                            try await Self.work(worker, try client.stripedLock(path, stripes: old), judge) { true }
                        }
                    }
                }
                for worker in 3..<6 {
                    group.addTask {
                        try await ensemble.with { client in
                            let lock = try client.stripedLock(path, stripes: new, replacing: old)
                            try await Self.work(worker, lock, judge) { isOver.value == 0 }
                            #expect(lock.path(of: "k1").parent == lock.path)
                        }
                    }
                }
                try await ensemble.with { client in
                    for worker in 0..<6 { await judge.until(worker, doesAnother: 5) }
                    try await client.changeStripes(of: path, to: new)
                    let refusal = LockError.stripesDisagree(
                        try NodePath(path), expected: StripeLayout(count: old), found: StripeLayout(count: new))
                    for old in olds { await #expect(throws: refusal) { try await old.value } }
                    for worker in 3..<6 { await judge.until(worker, doesAnother: 5) }
                    isOver.add()
                }
                try await group.waitForAll()
            }
        }
        try await ensemble.with { client in
            #expect(StripeLayout(try await client.get(NodePath(path)).data) == StripeLayout(count: new))
            try await client.stripedLock(path, stripes: new).withLocks(["k1", "k2", "k3"]) { _ in }
        }
    }

    @Test func theRefusalSaysWhatToDo() async throws {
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

    /// The change deletes all contenders of the path, so none of them may hold.
    @Test func aChangeWaitsForALockOnThePathItself() async throws {
        try await MemoryEnsemble().with { client in
            let orders = try client.stripedLock("/orders", stripes: 2)
            try await client.changeStripes(of: "/orders", to: 2)
            let lease = try await client.lock("/orders").acquire()
            await #expect(throws: LockError.self) {
                try await client.changeStripes(of: "/orders", to: 4, timeout: .zero)
            }
            try await lease.proveHeld()
            try await untilChildren(of: orders.path, client, count: 1)

            async let change: Void = client.changeStripes(of: "/orders", to: 4)
            try await untilChildren(of: orders.path, client, count: 2)
            // The holder can take a key while the change waits for it.
            try await orders.withLock("a") { _ in }
            try await lease.proveHeld()
            await lease.release()
            try await change
            #expect(StripeLayout(try await client.get(orders.path).data) == StripeLayout(count: 4))
            try await expectNobodyLeft(at: orders.path, client)
        }
    }

    @Test func aChangeThatFailsReleasesThePath() async throws {
        try await MemoryEnsemble().with { client in
            try await client.stripedLock("/orders", stripes: 2).withLock("a") { _ in
                await #expect(throws: LockError.self) {
                    try await client.changeStripes(of: "/orders", to: 4, timeout: .zero)
                }
                try await client.lock("/orders").withLock(timeout: .seconds(20)) { _ in }
            }
        }
    }
}
