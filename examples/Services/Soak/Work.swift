import ExampleSupport
import Foundation
import ServiceLifecycle
import Synchronization
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// A worker's workload, which repeatedly contends for one lock of each kind until the run ends.
struct Work: Service {
    typealias Contender = LockHistory.Contender

    let client: ZooKeeperClient
    let ledger: Ledger
    let journal: Journal
    let pauses: PauseDetector
    let saturation: SaturationDetector
    let shutdown: Shutdown
    let assignment: WorkerAssignment
    let singleKeyGrants = SingleKeyGrants()
    let renewals = Poller()
    /// Runs the tasks that must continue while the cooperative threads hang.
    private let monitoring: QueueExecutor = QueueExecutor()

    private static let attempts = Atomic(0)

    func run() async throws {
        let connections = Task(executorPreference: monitoring) { await recordConnections() }
        defer { connections.cancel() }
        await withTaskGroup { group in
            let all = assignment.workloads.flatMap { workload in jobs(of: workload).map { (workload, $0, $1) } }
            for (workload, name, job) in all {
                group.addTask {
                    var random = SeededGenerator(seed: assignment.seed(of: name))
                    // A worker that replaces another may start after the end of the run. It still runs each job once.
                    repeat {
                        do {
                            try await restDuringSingleFaults(workload)
                            try await job(&random)
                        } catch {
                            // Retry after a failed acquisition or a lost lock. The journal has already recorded the
                            // outcome.
                            try? await Task.sleep(for: .milliseconds(20))
                        }
                    } while ContinuousClock.now < assignment.end && !Task.isCancelled && !Task.isShuttingDownGracefully
                }
            }
        }
        guard !shutdown.hasBegun else { return }
        let inspection = SessionInspection(client: client, patience: assignment.environment.sessionTimeout * 3)
        journal.write(.inspection(leftovers: try await inspection.leftovers(under: NodePath(Paths.root))))
    }

    private typealias Job = @Sendable (inout SeededGenerator) async throws -> Void

    private func jobs(of workload: Workload) -> [(name: String, Job)] {
        switch workload {
        case .recipes:
            [
                ("lock 1", lock), ("lock 2", lock), ("queue", queue), ("turns 1", turns), ("turns 2", turns),
                ("reader", reader), ("writer", writer), ("permits", permits), ("two locks", twoLocks),
                ("stripes", stripes),
                ("election", election), ("claims", claims), ("result", result), ("key 1", sharedKey),
                ("key 2", sharedKey), ("burst", burst),
            ]
        case .guardedWrites: [("guard", guardedWrite)]
        case .keySet where assignment.locksKeySet: [("key set", wholeKeySet), ("single key", singleKeyOfSet)]
        case .keySet: (1...4).map { ("single key \($0)", singleKeyOfSet) }
        case .reusedKeys:
            (0..<Self.reusedKeyCount).map { index in ("reused key \(index)", { try await reuseKey(index, &$0) }) } + [
                ("second session", tryReusedKeys)
            ]
        case .overload: assignment.overloadCalls > 0 ? [("overload", overload)] : []
        case .scheduledJob: [("job", scheduledJob), ("job record", jobRecord)]
        case .longHold: [("long hold", longHold)]
        }
    }

    // MARK: Recipes

    private func lock(_ random: inout SeededGenerator) async throws {
        let lock = try client.lock(Paths.lock)
        // Some attempts time out, so that contenders also leave from the middle of the queue.
        let timeout: Duration? = random.next() % 4 == 0 ? .milliseconds(Int(random.next() % 400)) : nil
        try await attempt([Paths.lock], &random) { body in try await lock.withLock(timeout: timeout) { await body($0) }
        }
    }

    /// Uses `acquire` directly, records its queue position, and monitors the lease itself.
    private func queue(_ random: inout SeededGenerator) async throws {
        let lock = try client.lock(Paths.lock)
        let contender = newContender()
        journal.write(Paths.lock, .asked(contender))
        let lease: Lease
        do {
            lease = try await lock.acquire(onPosition: {
                journal.write(Paths.lock, .entered(contender, node: $0.node, czxid: $0.fencingToken.rawValue))
            })
        } catch {
            journal.write(Paths.lock, .gaveUp(contender))
            throw error
        }
        // If this task hung after the grant, the lease may already be lost. `withLock` makes the same check.
        guard lease.isHeld else {
            journal.write(Paths.lock, .gaveUp(contender))
            return await lease.release()
        }
        let length = holdLength(&random)
        let work = Task(executorPreference: monitoring) { await hold([Paths.lock], contender, lease, for: length) }
        let watch = Task(executorPreference: monitoring) {
            for await event in lease.events { if case .lost = event { work.cancel() } }
        }
        await withTaskCancellationHandler {
            await work.value
        } onCancel: {
            work.cancel()
        }
        await lease.release()
        watch.cancel()
    }

    private func turns(_ random: inout SeededGenerator) async throws {
        let lock = try client.lock(Paths.turns, options: .init(fairness: .perProcess(maxConsecutive: 5)))
        try await attempt([Paths.turns], &random) { body in try await lock.withLock { await body($0) } }
    }

    private func reader(_ random: inout SeededGenerator) async throws {
        let lock = try client.readWriteLock(Paths.readWrite)
        try await attempt([Paths.readWrite], isCounted: false, &random) { body in
            try await lock.readLock.withLock { await body($0) }
        }
    }

    private func writer(_ random: inout SeededGenerator) async throws {
        let lock = try client.readWriteLock(Paths.readWrite)
        try await attempt([Paths.readWrite], permits: Paths.permits(of: Paths.readWrite), &random) { body in
            try await lock.writeLock.withLock { await body($0) }
        }
    }

    private func permits(_ random: inout SeededGenerator) async throws {
        let all = Paths.permits(of: Paths.permits)
        let semaphore = try client.semaphore(Paths.permits, permits: all)
        let count = 1 + Int(random.next() % UInt64(all))
        try await attempt([Paths.permits], permits: count, isCounted: false, &random) { body in
            try await semaphore.withPermits(count) { await body($0) }
        }
    }

    private func twoLocks(_ random: inout SeededGenerator) async throws {
        let paths = Array(Paths.accounts.shuffled(using: &random).prefix(2))
        let locks = try client.multiLock(paths)
        try await attempt(paths, &random) { body in try await locks.withLocks { await body($0) } }
    }

    private func stripes(_ random: inout SeededGenerator) async throws {
        let lock = try client.stripedLock(Paths.stripes, stripes: 3)
        let key = "customer \(random.next() % 1000)"
        try await attempt([lock.path(of: key).string], &random) { body in
            try await lock.withLock(key) { await body($0) }
        }
    }

    private func sharedKey(_ random: inout SeededGenerator) async throws {
        let key = Paths.sharedKeys[Int(random.next() % UInt64(Paths.sharedKeys.count))]
        let timeout: Duration? = random.next() % 4 == 0 ? .milliseconds(Int(random.next() % 400)) : nil
        try await attempt(key: key, timeout: timeout, for: holdLength(&random))
        // Let the queues run empty, so that their paths are deleted while other workers are about to enter.
        try await Task.sleep(for: .milliseconds(Int(random.next() % 100)))
    }

    /// Locks 16 keys concurrently and for the same time, so that their entries and releases share transactions.
    private func burst(_ random: inout SeededGenerator) async throws {
        var keys = Array(Paths.burstKeys(of: assignment.number).shuffled(using: &random).prefix(16))
        // Another worker's key may be in use, which fails the transaction for all of its members. This must be rare,
        // because a session does not group a contended key again for up to a session timeout.
        let neighbour = assignment.number == 1 ? 2 : assignment.number - 1
        if random.next() % 4 == 0, let key = Paths.burstKeys(of: neighbour).randomElement(using: &random) {
            keys[keys.count / 2] = key
        }
        let length = holdLength(&random)
        await withDiscardingTaskGroup { [keys] group in
            // The journal records a failure, which must not cancel the other keys.
            for key in keys { group.addTask { try? await attempt(key: key, for: length) } }
        }
        try await Task.sleep(for: .milliseconds(200 + Int(random.next() % 600)))
    }

    private func attempt(key: String, timeout: Duration? = nil, for length: Duration) async throws {
        let lock = try client.keyedLock(Paths.keys)
        try await attempt([lock.path(of: key).string], for: length) { body in
            try await lock.withLock(key, timeout: timeout) { await body($0) }
        }
    }

    private func election(_ random: inout SeededGenerator) async throws {
        let election = try client.election(Paths.election)
        try await attempt([Paths.election], &random) { body in try await election.withLeadership { await body($0) } }
    }

    private func claims(_ random: inout SeededGenerator) async throws {
        let claims = try client.batchClaim(Paths.claims)
        let batch = try await claims.claim(Paths.items.shuffled(using: &random), upTo: 3)
        let claimed = batch.items.map { (item: $0, path: "\(Paths.claims)/\($0.id)", contender: newContender()) }
        for (item, path, contender) in claimed {
            journal.write(path, .granted(contender, token: item.fencingToken, validUntil: batch.validUntil))
        }
        for (item, path, contender) in claimed {
            let value = try? await ledger.begin(path, item.fencingToken)
            try? await Task.sleep(for: .milliseconds(Int(random.next() % 20)))
            if let value { try? await ledger.end(path, item.fencingToken, value: value + 1) }
            journal.write(path, .bodyEnded(contender))
            await batch.release(item.id)
        }
        if batch.isEmpty { try await Task.sleep(for: .milliseconds(50)) }
    }

    /// Requests a new result of a `ResultStore` every three seconds. All workers must receive the same value.
    private func result(_ random: inout SeededGenerator) async throws {
        let key = "\(Int((ContinuousClock.now - assignment.start) / .seconds(3)))"
        // No fault delays a worker for this long, so every request for a key finds its result.
        let results = try client.resultStore(Paths.results, timeToLive: .seconds(600))
        let length = holdLength(&random)
        let bytes = try await results.runOnce(key).value { _ in
            try await Task.sleep(for: length)
            return Array(UUID().uuidString.utf8)
        }
        try await ledger.store(String(decoding: bytes, as: UTF8.self), for: key)
        try await Task.sleep(for: .milliseconds(500))
    }

    // MARK: Holding

    /// Acquires the locks at `paths`, holds them for a while, and records each step.
    private func attempt(
        _ paths: [String], permits: Int = 1, isCounted: Bool = true, _ random: inout SeededGenerator,
        _ acquire: (_ body: (Lease) async -> Void) async throws -> Void
    ) async throws {
        try await attempt(paths, permits: permits, isCounted: isCounted, for: holdLength(&random), acquire)
    }

    /// - Parameter length: How long to hold the locks, or `nil` to hold them until the worker stops.
    func attempt(
        _ paths: [String], permits: Int = 1, isCounted: Bool = true, for length: Duration?,
        _ acquire: (_ body: (Lease) async -> Void) async throws -> Void
    ) async throws {
        let contender = newContender(permits: permits)
        for path in paths { journal.write(path, .asked(contender)) }
        var isGranted = false
        do {
            try await acquire { lease in
                isGranted = true
                journal.write(
                    lease.path.string, .entered(contender, node: lease.node, czxid: lease.fencingToken.rawValue))
                await hold(paths, contender, lease, isCounted: isCounted, for: length)
            }
        } catch {
            if !isGranted { for path in paths { journal.write(path, .gaveUp(contender)) } }
            throw error
        }
    }

    private func hold(
        _ paths: [String], _ contender: Contender, _ lease: Lease, isCounted: Bool = true, for length: Duration?
    ) async {
        @Sendable func record(_ kind: LockHistory.Kind) { for path in paths { journal.write(path, kind) } }
        let granted = lease.validUntil
        record(.granted(contender, token: lease.fencingToken, validUntil: granted))
        // Record renewals on another thread, because the work may be blocked on the database while the lease is renewed.
        let until = Mutex(granted)
        @Sendable func recordRenewal() {
            until.withLock { until in
                let promise = shutdown.promise(from: until, to: lease.validUntil)
                guard promise != until else { return }
                until = promise
                record(.renewed(contender, validUntil: until))
            }
        }
        await withTaskCancellationHandler {
            await renewals.polling(recordRenewal) {
                var counters: [String: Int] = [:]
                if isCounted {
                    for path in paths { counters[path] = try? await ledger.begin(path, lease.fencingToken) }
                }
                if let length, length <= .seconds(5) || assignment.holdLength != nil {
                    try? await Task.sleep(for: length)
                } else {
                    // A graceful shutdown ends a long hold.
                    try? await rest(until: length.map { .now + $0 } ?? assignment.end)
                }
                // Real work takes time to stop, and only then can a lock that is handed over too early have two holders.
                if shutdown.hasBegun { await Task { try? await Task.sleep(for: assignment.windDown) }.value }
                // Deliberately write without checking the lease, so that stale writes reach the database.
                for (path, value) in counters { try? await ledger.end(path, lease.fencingToken, value: value + 1) }
            }
        } onCancel: {
            record(.cancelled(contender))
            pauses.recordSchedulingDelay(of: contender.name)
        }
        record(.bodyEnded(contender))
        // After a pause, a body can end before the other holders' cancellations have reached it.
        if !Task.isCancelled { pauses.recordSchedulingDelay(of: contender.name) }
    }

    private func newContender(permits: Int = 1) -> Contender {
        let number = Self.attempts.add(1, ordering: .relaxed).newValue
        return Contender("\(assignment.number)-\(getpid())-\(number)", permits: permits)
    }

    /// Returns a hold time that is usually a few milliseconds, but occasionally long enough to span a fault.
    func holdLength(_ random: inout SeededGenerator) -> Duration {
        assignment.holdLength ?? .milliseconds(Int(random.next() % (random.next() % 20 == 0 ? 5000 : 20)))
    }
}

extension WorkerAssignment {
    /// The seed for one of the worker's jobs.
    fileprivate func seed(of job: String) -> UInt64 {
        // Avoid `hashValue`, which differs between processes.
        job.utf8.reduce(seed &+ UInt64(number)) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }
}
