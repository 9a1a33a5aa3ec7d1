import Locking
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Programs of two versions that know different numbers of permits, at the same time, and the change from one to the other.
@Suite(.light) struct PermitTransitionTests {
    enum Side: Hashable, Sendable { case old, new }

    /// Who holds how many permits: whoever is of a side never sees more than that side allows.
    final class Judge: Sendable {
        private struct State {
            var held: [Side: Int] = [.old: 0, .new: 0]
            var most: [Set<Side>: Int] = [:]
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
                state.most[present] = max(state.most[present] ?? 0, total)
                let reached = state.awaited.filter { $0.sides == present && $0.count <= total }.map(\.promise)
                return (total, present, reached)
            }
            for promise in reached { promise.resolve(()) }
            for side in present { #expect(total <= limits[side] ?? 0, "\(total) hold together with the \(side)") }
        }

        func leave(_ side: Side, _ count: Int) { state.withLock { $0.held[side, default: 0] -= count } }

        /// Waits until so many permits are held at a time by exactly those.
        func until(_ sides: Set<Side>, hold count: Int) async {
            let promise = Promise<Void>()
            let isReached = state.withLock { state in
                state.awaited.append((sides, count, promise))
                return state.most[sides] ?? 0 >= count
            }
            if !isReached { await promise.value() }
        }
    }

    private static func work(
        _ side: Side, _ semaphore: DistributedSemaphore, _ judge: Judge, while isOn: @Sendable () -> Bool
    ) async throws {
        var round = 0
        while isOn() {
            round += 1
            let count = round % 4 == 0 ? 2 : 1
            try await semaphore.withPermits(count) { _ in
                judge.enter(side, count)
                for _ in 0..<round % 5 { await Task.yield() }
                judge.leave(side, count)
            }
        }
    }

    @Test(arguments: [(3, 7), (7, 3), (5, 2), (2, 5)])
    func neverDoMoreHoldThanEitherSideAllows(old: Int, new: Int) async throws {
        let ensemble = MemoryEnsemble()
        let judge = Judge(old: old, new: new)
        let isOver = Counter()
        let path = "/exports"
        try await within(.seconds(120)) {
            try await withThrowingTaskGroup { group in
                // Until they are refused.
                let olds = (0..<old + 1).map { _ in
                    Task {
                        try await ensemble.with { client in
                            try await Self.work(.old, try client.semaphore(path, permits: old), judge) { true }
                        }
                    }
                }
                for _ in 0..<new + 1 {
                    group.addTask {
                        try await ensemble.with { client in
                            let semaphore = try client.semaphore(path, permits: new, replacing: old)
                            try await Self.work(.new, semaphore, judge) { isOver.value == 0 }
                        }
                    }
                }
                try await ensemble.with { client in
                    await judge.until([.old, .new], hold: min(old, new))
                    try await client.changePermits(of: path, to: new)
                    // By the new number, and up to it.
                    let semaphore = try client.semaphore(path, permits: new)
                    let all = try await semaphore.acquire(permits: new)
                    #expect(try await semaphore.tryAcquire() == nil)
                    await all.release()
                    for old in olds {
                        await #expect(
                            throws: LockError.permitsDisagree(
                                semaphore.path, expected: judge.limits[.old] ?? 0, found: new)
                        ) {
                            try await old.value
                        }
                    }
                    // Those that run count by it, too.
                    try await client.semaphore(path, permits: new, replacing: old).withPermits(new) { _ in }
                    await judge.until([.new], hold: 1)
                    isOver.add()
                }
                try await group.waitForAll()
            }
        }
        try await ensemble.with { client in
            try await expectNobodyLeft(at: NodePath(path), client)
            let (data, stat) = try await client.get(NodePath(path))
            #expect(ParentData(data).permits == new)
            #expect(stat.ephemeralOwner == 0)
        }
    }

    @Test func anUpdateThatIsGivenUpLeavesNothingSetAside() async throws {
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
            try await expectNobodyLeft(at: old.path, client)
        }
    }

    @Test func whoAsksForMoreThanThereAreYetIsRefusedAndToldWhatToDo() async throws {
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

    /// The reserve is put ahead of those who hold.
    @Test func whoeverHoldsLongIsNotWaitedForWhereOthersHaveLeft() async throws {
        try await within(.seconds(20)) {
            try await MemoryEnsemble().with { client in
                let old = try client.semaphore("/s", permits: 3)
                let (first, second, last) = (try await old.acquire(), try await old.acquire(), try await old.acquire())
                let next = Task { try await client.semaphore("/s", permits: 2, replacing: 3).acquire() }
                // The reserve and the newcomer, who has looked at the queue by the time that somebody leaves.
                while try await client.queue(of: old.path).entries.count < 4 { await Task.yield() }
                await first.release()
                await second.release()
                await (try await next.value).release()
                await last.release()
            }
        }
    }

    /// What is set aside stays so until the path is changed, and that waits for those who wait.
    @Test func whoWantsWhatIsSetAsideIsRefused() async throws {
        try await within(.seconds(20)) {
            try await MemoryEnsemble().with { client in
                try await client.semaphore("/s", permits: 3, replacing: 7).withPermits { _ in }
                let old = try client.semaphore("/s", permits: 7)
                let error = await #expect(throws: LockError.self) { try await old.acquire(permits: 5) }
                #expect(error?.session?.code == .invalidArgument)
                #expect("\(error as Any)".contains("ask for at most 3"))
                #expect(try await old.tryAcquire(permits: 5) == nil)
                try await old.withPermits(3) { _ in }
                // The update is given up.
                try await client.changePermits(of: "/s", to: 7)
                try await old.withPermits(5) { _ in }
            }
        }
    }

    @Test func aChangeThatDoesNotComeToItsTurnChangesNothing() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore("/s", permits: 2)
            let lease = try await semaphore.acquire()
            let error = await #expect(throws: LockError.self) {
                try await client.changePermits(of: "/s", to: 3, timeout: .milliseconds(50))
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
