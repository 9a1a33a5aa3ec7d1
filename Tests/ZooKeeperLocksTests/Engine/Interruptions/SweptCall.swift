import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// A call that ``InterruptionSweepTests`` interrupts. Add every call with several steps to ``all``.
struct SweptCall: Sendable {
    typealias Step = @Sendable (Participant) async throws -> Void
    typealias Body = @Sendable (Lease) async throws -> Void

    let name: String
    let call: Step
    /// What the waiters do. It must succeed whatever happens to the call.
    let rival: Step
    /// What the client that is ahead of the call does, if that differs from ``rival``.
    let earlierHolder: Step?
    let prepare: Step
    let maximumCompletions: Int
    let checkOutcome: @Sendable (Result<Void, any Error>, ZooKeeperClient) async throws -> Void

    /// - Parameter rival: If `nil`, the waiters make the same call.
    init(
        _ name: String, rival: Step? = nil, earlierHolder: Step? = nil, prepare: @escaping Step = { _ in },
        maximumCompletions: Int = 1,
        checkOutcome: @escaping @Sendable (Result<Void, any Error>, ZooKeeperClient) async throws -> Void = { _, _ in },
        call: @escaping Step
    ) {
        self.name = name
        self.call = call
        self.rival = rival ?? call
        self.earlierHolder = earlierHolder
        self.prepare = prepare
        self.maximumCompletions = maximumCompletions
        self.checkOutcome = checkOutcome
    }

    static let all = locks + joinedCalls + changesOfStripes + changesOfPermits + results + jobs + shards
}

// MARK: Locks

extension SweptCall {
    private static let lock: Step = { p in
        try await p.client.lock("/r").withLock(timeout: p.timeout) { try await p.hold($0) }
    }
    private static let read: Step = { p in
        try await p.client.readWriteLock("/r").readLock.withLock(timeout: p.timeout) { try await p.hold($0, as: .read) }
    }
    private static let write: Step = { p in
        try await p.client.readWriteLock("/r").writeLock.withLock(timeout: p.timeout) { try await p.hold($0) }
    }
    private static let downgrade: Step = { p in
        try await p.client.readWriteLock("/r").writeLock.withLock(timeout: p.timeout) { lease in
            try await p.hold(lease)
            try await lease.downgrade()
            try await p.hold(lease, as: .read)
        }
    }

    /// Calls `change` on the outer lease while a child task that has joined it is still holding the lock.
    private static func joined(
        by withLock: @escaping @Sendable (Participant, DistributedLock.Options, Body) async throws -> Void,
        change: @escaping Body = { await $0.release() }
    ) -> Step {
        { p in
            let options = DistributedLock.Options(isReentrant: true)
            try await withLock(p, options) { outer in
                let hasJoined = Promise<Void>()
                async let joined: Void = {
                    defer { hasJoined.resolve(()) }
                    try await withLock(p, options) { inner in
                        hasJoined.resolve(())
                        try await p.hold(inner)
                    }
                }()
                await hasJoined.value()
                try await change(outer)
                try await joined
            }
        }
    }

    private static let joinedCalls: [SweptCall] = [
        SweptCall(
            "early release of a joined lock", rival: lock,
            call: joined { try await $0.client.lock("/r", options: $1).withLock(timeout: $0.timeout, $2) }),
        SweptCall(
            "early release of a joined permit",
            call: joined {
                try await $0.client.semaphore("/r", permits: 1, options: $1).withPermits(timeout: $0.timeout, $2)
            }),
        SweptCall(
            "early release of a joined key",
            call: joined { try await $0.client.keyedLock("/r", options: $1).withLock("a", timeout: $0.timeout, $2) }),
        SweptCall(
            "early release of a joined stripe",
            call: joined { p, _, body in
                // A nested call joins only for another key of the same stripe.
                let key = "key-\(Nesting(of: p.client).depth)"
                try await p.client.stripedLock("/r", stripes: 1).withLock(key, timeout: p.timeout, body)
            }),
        SweptCall(
            "downgrade of a joined writer", rival: read,
            call: joined {
                try await $0.client.readWriteLock("/r", options: $1).writeLock.withLock(timeout: $0.timeout, $2)
            } change: {
                try await $0.downgrade()
            }),
    ]

    private static let locks: [SweptCall] = [
        SweptCall("lock", call: lock),
        SweptCall("turn") { p in
            let lock = try p.client.lock("/r", options: .init(fairness: .perProcess(maxConsecutive: 2)))
            try await lock.withLock(timeout: p.timeout) { try await p.hold($0) }
        },
        SweptCall("downgrade before readers", rival: read, call: downgrade),
        SweptCall("downgrade before writers", rival: write, call: downgrade),
        SweptCall("permit") { p in
            try await p.client.semaphore("/r", permits: 2).withPermits(timeout: p.timeout) {
                try await p.holdPermit($0)
            }
        },
        SweptCall("multi-lock") { p in
            try await p.client.multiLock(["/a", "/r"]).withLocks(timeout: p.timeout) {
                try await p.hold($0, ["a", "r"])
            }
        },
        SweptCall("multi-lock before locks", rival: lock) { p in
            try await p.client.multiLock(["/a", "/r"]).withLocks(timeout: p.timeout) {
                try await p.hold($0, ["a", "r"])
            }
        },
        SweptCall("key") { p in
            try await p.client.keyedLock("/r").withLock("a", timeout: p.timeout) { try await p.hold($0) }
        },
        SweptCall("key array") { p in
            try await p.client.keyedLock("/r").withLocks(["a", "b"], timeout: p.timeout) {
                try await p.hold($0, ["a", "b"])
            }
        },
        SweptCall("stripes") { p in
            let lock = try p.client.stripedLock("/r", stripes: 4)
            try await lock.withLocks(["a", "b"], timeout: p.timeout) { try await p.hold($0, ["a", "b"]) }
        },
        SweptCall("election") { p in
            try await p.client.election("/r").withLeadership(timeout: p.timeout) {
                try await p.hold($0)
            }
        },
        SweptCall("revocation", rival: lock) { p in _ = try await p.client.lock("/r").revoke(reason: "sweep") },
        SweptCall("batch") { p in
            // Without a timeout, a claim ends at the request timeout.
            let timeout = p.timeout ?? .seconds(600)
            try await p.client.batchClaim("/r").withBatch(of: ["a", "b", "c"], upTo: 2, timeout: timeout) {
                try await p.hold($0)
            }
        },
    ]
}

// MARK: Resizing

extension SweptCall {
    private static let key: Step = { p in
        try await p.client.stripedLock("/r", stripes: 3, replacing: 2).withLock("a") { try await p.hold($0, ["a"]) }
    }

    static let changesOfStripes: [SweptCall] = [("keys", key), ("locks on the path", lock)].map { waiters, rival in
        SweptCall(
            "change of stripes before \(waiters)", rival: rival, earlierHolder: key,
            prepare: { try await $0.client.changeStripes(of: "/r", to: 2) },
            checkOutcome: { result, client in
                try checkResize(result, isChanged: StripeLayout(try await client.get("/r").data)?.count == 3)
            },
            call: { try await $0.client.changeStripes(of: "/r", to: 3, timeout: $0.timeout) })
    }

    private static let changesOfPermits: [SweptCall] = [(1, 2), (2, 1)].map { old, new in
        SweptCall(
            "change from \(old) to \(new) permits",
            rival: { p in
                try await p.client.semaphore("/r", permits: new, replacing: old).withPermits {
                    try await p.holdPermit($0)
                }
            },
            prepare: { try await $0.client.changePermits(of: "/r", to: old) },
            checkOutcome: { result, client in
                try checkResize(result, isChanged: ParentData(try await client.get("/r").data).permits == new)
            },
            call: { try await $0.client.changePermits(of: "/r", to: new, timeout: $0.timeout) })
    }

    private struct MisreportedResize: Error {
        let result: Result<Void, any Error>
    }

    /// Throws unless the call has reported whether it changed the path, or that the outcome is unknown.
    private static func checkResize(_ result: Result<Void, any Error>, isChanged: Bool) throws {
        switch result {
        case .success where isChanged: return
        case .failure where !isChanged: return
        case .failure(LockError.session(let cause)) where cause.outcomeIsUnknown: return
        default: throw MisreportedResize(result: result)
        }
    }
}

// MARK: Results

extension SweptCall {
    private static func compute(fingerprint: String? = nil) -> Step {
        { p in
            var options = RunOnce.Options()
            options.fingerprint = fingerprint
            _ = try await p.client.runOnce("/r/result", options: options).value(timeout: p.timeout) { lease in
                try await p.work(lease)
                return [1]
            }
        }
    }

    private static let computeUnencodable: Step = { p in
        do {
            _ = try await p.client.runOnce("/r/result").value(as: Double.self, timeout: p.timeout) { lease in
                try await p.work(lease)
                return .nan
            }
        } catch  where error is EncodingError || error is RunOnce.ResultNotStored {}
    }

    private static let lockResult: Step = { p in
        try await p.client.lock("/r/result/lock").withLock { try await p.hold($0) }
    }

    /// An entry can create a result's path only if its parent exists.
    private static let createParent: Step = { _ = try await $0.client.create("/r") }

    private static let storeResult: Step = { p in _ = try await p.client.runOnce("/r/result").value { _ in [0] } }

    private static let results: [SweptCall] = [
        SweptCall("result", call: compute()),
        SweptCall("new result", prepare: createParent, call: compute()),
        SweptCall("new result with a fingerprint", prepare: createParent, call: compute(fingerprint: "request")),
        SweptCall("new result that cannot be stored", prepare: createParent, call: computeUnencodable),
        SweptCall("new result whose body fails", rival: compute(), prepare: createParent) { p in
            struct Declined: Error {}
            do {
                try await p.client.runOnce("/r/result").run(timeout: p.timeout) { lease in
                    try await p.hold(lease)
                    throw Declined()
                }
            } catch is Declined {}
        },
        SweptCall("result behind a lock", earlierHolder: lockResult, call: compute()),
        SweptCall("result with a fingerprint", earlierHolder: lockResult, call: compute(fingerprint: "request")),
        SweptCall("result that cannot be stored", call: computeUnencodable),
        SweptCall("result that cannot be stored behind a lock", earlierHolder: lockResult, call: computeUnencodable),
        SweptCall("invalidation of a computation", rival: compute(), maximumCompletions: 2) {
            try await $0.client.runOnce("/r/result").invalidate()
        },
        SweptCall("invalidation of a result", rival: compute(), prepare: storeResult) {
            try await $0.client.runOnce("/r/result").invalidate()
        },
        SweptCall("removal of a result", rival: compute(), prepare: storeResult) {
            _ = try await $0.client.removeRunOnceResults(under: "/r", olderThan: .zero)
        },
        SweptCall("step of a store's sweep", rival: compute(), prepare: storeResult) { p in
            // A position at the start of time makes the step due.
            await SweepPosition(under: try NodePath("/r"), p.client).write(0)
            let store = try p.client.resultStore("/r", timeToLive: .nanoseconds(1))
            _ = try await store.runOnce("result").sweep?.step(on: p.client) { false }
        },
    ]
}

// MARK: Jobs

extension SweptCall {
    private static let instance: Step = { try await $0.runJob() }
    /// An instance of a job that may be paused, stopped or removed.
    private static let controlledInstance: Step = { try await $0.runJob(untilCompleted: false) }

    private static let lockFirstKey: Step = { p in try await p.client.lock("/r/key").withLock { try await p.hold($0) } }

    /// Stores the job without running its period.
    private static let storeJob: Step = { p in
        let clock = ManualJobClock(now: january(5, 1))
        let job = try p.client.schedule("/r", on: JobFixture.nightly, options: .init(clock: clock))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await job.run { _, _ in } }
            try await waitUntil { try await job.control.status() != nil }
            group.cancelAll()
        }
    }

    private static func control(
        _ name: String, maximumCompletions: Int = 1,
        _ call: @escaping @Sendable (JobControl, Duration) async throws -> Void
    ) -> SweptCall {
        SweptCall(name, rival: controlledInstance, prepare: storeJob, maximumCompletions: maximumCompletions) { p in
            try await call(p.job().control, p.timeout ?? .seconds(600))
        }
    }

    private static let jobs: [SweptCall] = [
        SweptCall("job", earlierHolder: lock, call: instance),
        SweptCall("job set", earlierHolder: lockFirstKey) { try await $0.runJobSet() },
        control("pause and resumption") { control, _ in
            try await control.pause(reason: "sweep")
            try await control.resume()
        },
        control("request for a run", maximumCompletions: 2) { control, _ in try await control.requestRun() },
        control("withdrawn request", maximumCompletions: 2) { control, _ in
            try await control.requestRun()
            try await control.withdrawRequest()
        },
        control("stop of a run") { control, timeout in _ = try await control.stop(reason: "sweep", timeout: timeout) },
        control("removal of a job", maximumCompletions: 2) { control, _ in
            do throws(ZooKeeperError) {
                try await control.remove()
            } catch {
                // A job that is running stays.
                guard error.code == .notEmpty else { throw error }
            }
        },
    ]
}

// MARK: Shards

extension SweptCall {
    private static let shards: [SweptCall] = [
        SweptCall("shards") { try await $0.runShards() },
        SweptCall("shards behind an election", earlierHolder: leadFirstShard) { try await $0.runShards() },
    ]

    private static let leadFirstShard: Step = { p in
        try await p.client.election("/r/0").withLeadership { try await p.hold($0, ["0"]) }
    }
}
