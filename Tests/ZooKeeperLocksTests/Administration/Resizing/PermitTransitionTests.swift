import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// Tests a rolling change of a semaphore's permit count, during which the old and new versions of an application run
/// side by side with different counts.
@Suite(.lightweight) struct PermitTransitionTests {
    enum Side: Hashable, Sendable { case old, new }

    /// Tracks the permits that each version holds, and checks that the total never exceeds the limit of any version
    /// that currently holds a permit.
    final class PermitChecker: Sendable {
        private struct State {
            var held: [Side: Int] = [.old: 0, .new: 0]
            var peak: [Set<Side>: Int] = [:]
            var awaited: [(sides: Set<Side>, count: Int, promise: Promise<Void>)] = []
        }

        let limits: [Side: Int]
        private let state = Locked(State())

        init(old: Int, new: Int) { limits = [.old: old, .new: new] }

        func enter(_ side: Side, _ count: Int) {
            let (total, present, reached) = state.withLock { state -> (Int, Set<Side>, [Promise<Void>]) in
                state.held[side, default: 0] += count
                let total = state.held.values.reduce(0, +)
                let present = Set(state.held.filter { $0.value > 0 }.keys)
                state.peak[present] = max(state.peak[present] ?? 0, total)
                let reached = state.awaited.filter { $0.sides == present && $0.count <= total }.map(\.promise)
                return (total, present, reached)
            }
            for promise in reached { promise.resolve(()) }
            for side in present {
                #expect(total <= limits[side] ?? 0, "\(total) permits held, above the \(side) limit")
            }
        }

        func leave(_ side: Side, _ count: Int) { state.withLock { $0.held[side, default: 0] -= count } }

        /// Whether the test is waiting for a combination of holders.
        var isWaiting: Bool { state.withLock { $0.awaited }.contains { $0.promise.current == nil } }

        /// Waits until at least `count` permits have been held simultaneously by exactly the versions in `sides`.
        func wait(until sides: Set<Side>, hold count: Int) async throws {
            let promise = Promise<Void>()
            let isReached = state.withLock { state in
                state.awaited.append((sides, count, promise))
                return state.peak[sides] ?? 0 >= count
            }
            if isReached { promise.resolve(()) }
            if await promise.valueUnlessCancelled() == nil { throw CancellationError() }
        }
    }

    private static func work(
        _ side: Side, _ semaphore: DistributedSemaphore, _ checker: PermitChecker,
        while shouldContinue: @Sendable () -> Bool
    ) async throws {
        var round = 0
        while shouldContinue() {
            round += 1
            let count = round % 4 == 0 ? 2 : 1
            try await semaphore.withPermits(count) { _ in
                checker.enter(side, count)
                defer { checker.leave(side, count) }
                for _ in 0..<round % 5 { await Task.yield() }
                // Holds overlap only if they outlast a handover, however slow that is.
                if checker.isWaiting { try await Task.sleep(for: .milliseconds(round)) }
            }
        }
    }

    @Test(arguments: TestSelection.sample(oneIn: 4, of: [(3, 7), (7, 3), (5, 2), (2, 5)]))
    func heldPermitsNeverExceedLimitOfEitherVersion(old: Int, new: Int) async throws {
        let ensemble = MemoryEnsemble()
        let checker = PermitChecker(old: old, new: new)
        let stopSignal = Counter()
        let path = "/exports"
        try await within(.seconds(120)) {
            try await withThrowingTaskGroup { group in
                // The old-version workers run until the new permit count makes their requests fail.
                let oldWorkers = (0..<old + 1).map { _ in
                    Task {
                        try await ensemble.with { client in
                            try await Self.work(.old, try client.semaphore(path, permits: old), checker) { true }
                        }
                    }
                }
                defer { for worker in oldWorkers { worker.cancel() } }
                for _ in 0..<new + 1 {
                    group.addTask {
                        try await ensemble.with { client in
                            let semaphore = try client.semaphore(path, permits: new, replacing: old)
                            try await Self.work(.new, semaphore, checker) { stopSignal.value == 0 }
                        }
                    }
                }
                try await ensemble.with { client in
                    try await checker.wait(until: [.old, .new], hold: min(old, new))
                    try await client.changePermits(of: path, to: new)
                    // Exactly the new number of permits is now available.
                    let semaphore = try client.semaphore(path, permits: new)
                    let all = try await semaphore.acquire(permits: new)
                    #expect(try await semaphore.tryAcquire() == nil)
                    await all.release()
                    for old in oldWorkers {
                        await #expect(
                            throws: LockError.permitsDisagree(
                                semaphore.path, expected: checker.limits[.old] ?? 0, found: new)
                        ) {
                            try await old.value
                        }
                    }
                    // Clients that are still configured with `replacing:` also use the new count.
                    try await client.semaphore(path, permits: new, replacing: old).withPermits(new) { _ in }
                    try await checker.wait(until: [.new], hold: 1)
                    stopSignal.add()
                }
                try await group.waitForAll()
            }
        }
        try await ensemble.with { client in
            try await expectNoChildren(at: NodePath(path), client)
            let (data, stat) = try await client.get(NodePath(path))
            #expect(ParentData(data).permits == new)
            #expect(stat.ephemeralOwner == 0)
        }
    }

    @Test func rollbackReleasesReservedPermits() async throws {
        try await MemoryEnsemble().with { client in
            let (old, new) = (
                try client.semaphore("/s", permits: 4), try client.semaphore("/s", permits: 1, replacing: 4)
            )
            try await new.withPermits { _ in
                let others = [try await old.tryAcquire(), try await new.tryAcquire()]
                #expect(others.allSatisfy { $0 == nil })
            }
            #expect(try await old.tryAcquire(permits: 2) == nil)
            try await client.changePermits(of: "/s", to: 4)
            try await old.withPermits(4) { _ in }
            try await expectNoChildren(at: old.path, client)
        }
    }

    @Test func requestAboveCurrentPermitCountFailsAndSuggestsResize() async throws {
        try await MemoryEnsemble().with { client in
            let new = try client.semaphore("/s", permits: 5, replacing: 2)
            await #expect(throws: LockError.permitsDisagree(new.path, expected: 5, found: 2)) {
                try await new.acquire(permits: 3)
            }
            try await new.withPermits(2) { _ in }
            let error = await #expect(throws: LockError.self) {
                try await client.semaphore("/s", permits: 5).acquire()
            }
            #expect("\(error as Any)".contains("zklock change --permits 5 /s"))
            try await client.changePermits(of: "/s", to: 5)
            try await new.withPermits(3) { _ in }
        }
    }

    @Test func nestedCallOnANewValueDeadlocksOnlyIfTheStoredPermitsAreTooFew() async throws {
        try await MemoryEnsemble().with { client in
            func nest() async throws {
                try await client.semaphore("/s", permits: 4, replacing: 1).withPermits { _ in
                    try await client.semaphore("/s", permits: 4, replacing: 1).withPermits { _ in }
                }
            }
            let error = await #expect(throws: LockError.self) { try await nest() }
            #expect({ if case .wouldDeadlock? = error { true } else { false } }(), "\(error as Any)")
            try await client.changePermits(of: "/s", to: 4)
            try await nest()
        }
    }

    /// The reserved permits are queued ahead of the current holders.
    @Test func longRunningHolderDoesNotBlockNewVersionOnceOthersRelease() async throws {
        try await within(.seconds(20)) {
            try await MemoryEnsemble().with { client in
                let old = try client.semaphore("/s", permits: 3)
                let (first, second, last) = (try await old.acquire(), try await old.acquire(), try await old.acquire())
                let next = Task { try await client.semaphore("/s", permits: 2, replacing: 3).acquire() }
                // Wait for the reserved permits and the new contender, so that it has listed the queue before any
                // holder releases.
                try await waitUntil { try await client.queue(of: old.path).entries.count >= 4 }
                await first.release()
                await second.release()
                await (try await next.value).release()
                await last.release()
            }
        }
    }

    /// Reserved permits stay reserved until the path is resized, and a resize queues behind existing waiters. A request
    /// that needs those permits would therefore wait indefinitely.
    @Test func requestThatNeedsReservedPermitsIsRejected() async throws {
        try await within(.seconds(20)) {
            try await MemoryEnsemble().with { client in
                try await client.semaphore("/s", permits: 3, replacing: 7).withPermits { _ in }
                let old = try client.semaphore("/s", permits: 7)
                let error = await #expect(throws: LockError.self) { try await old.acquire(permits: 5) }
                #expect(error?.session?.code == .invalidArgument)
                #expect("\(error as Any)".contains("request at most 3"))
                #expect(try await old.tryAcquire(permits: 5) == nil)
                try await old.withPermits(3) { _ in }
                // Roll back to the old permit count.
                try await client.changePermits(of: "/s", to: 7)
                try await old.withPermits(5) { _ in }
            }
        }
    }

    @Test func timedOutResizeLeavesSemaphoreUnchanged() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore("/s", permits: 2)
            let lease = try await semaphore.acquire()
            let error = await #expect(throws: LockError.self) {
                try await client.changePermits(of: "/s", to: 3, timeout: busyTimeout)
            }
            if case .timedOut? = error {} else { Issue.record("\(error as Any)") }
            #expect(lease.isHeld)
            try await semaphore.withPermits { _ in }
            await lease.release()
            try await client.lock("/lock").withLock { _ in }
            let lock = try NodePath("/lock")
            await #expect(throws: LockError.permitsDisagree(lock, expected: 3, found: nil)) {
                try await client.changePermits(of: "/lock", to: 3)
            }
        }
    }
}
