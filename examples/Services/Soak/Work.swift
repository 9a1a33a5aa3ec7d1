import Foundation
import ServiceLifecycle
import Synchronization
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// What a worker does until the end: it contends for a lock of each kind, again and again.
struct Work: Service {
    typealias Contender = LockHistory.Contender

    let client: ZooKeeperClient
    let ledger: Ledger
    let journal: Journal
    let pauses: Pauses
    let shutdown: Shutdown
    let assignment: WorkerAssignment

    private static let attempts = Atomic(0)

    func run() async {
        await withTaskGroup { group in
            for (name, job) in jobs {
                group.addTask {
                    var random = SeededGenerator(seed: assignment.seed(of: name))
                    while ContinuousClock.now < assignment.end, !Task.isCancelled, !Task.isShuttingDownGracefully {
                        do {
                            try await job(&random)
                        } catch {
                            // Whoever did not get the lock, or has lost it, tries again; the journal has it.
                            try? await Task.sleep(for: .milliseconds(20))
                        }
                    }
                }
            }
        }
    }

    private typealias Job = @Sendable (inout SeededGenerator) async throws -> Void

    private var jobs: [(name: String, Job)] {
        [
            ("lock 1", lock), ("lock 2", lock), ("queue", queue), ("turns 1", turns), ("turns 2", turns),
            ("reader", reader), ("writer", writer), ("permits", permits), ("two locks", twoLocks), ("stripes", stripes),
            ("election", election), ("claims", claims), ("result", result),
        ]
    }

    private var options: DistributedLock.Options { assignment.omission?.options ?? .init() }

    // MARK: Recipes

    private func lock(_ random: inout SeededGenerator) async throws {
        let lock = try client.lock(Paths.lock, options: options)
        // Some are impatient, so that places in the middle of the queue become free.
        let patience: Duration? = random.next() % 4 == 0 ? .milliseconds(Int(random.next() % 400)) : nil
        try await attempt([Paths.lock], &random) { body in try await lock.withLock(timeout: patience) { await body($0) }
        }
    }

    /// Tells its place in the queue, too, and watches over its lease by itself.
    private func queue(_ random: inout SeededGenerator) async throws {
        let lock = try client.lock(Paths.lock, options: options)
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
        let length = holdLength(&random)
        let work = Task { await hold([Paths.lock], contender, lease, for: length) }
        let watch = Task {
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
        var options = options
        options.fairness = .perProcess(maxConsecutive: 5)
        let lock = try client.lock(Paths.turns, options: options)
        try await attempt([Paths.turns], &random) { body in try await lock.withLock { await body($0) } }
    }

    private func reader(_ random: inout SeededGenerator) async throws {
        let lock = try client.readWriteLock(Paths.readWrite, options: options)
        try await attempt([Paths.readWrite], isCounted: false, &random) { body in
            try await lock.readLock.withLock { await body($0) }
        }
    }

    private func writer(_ random: inout SeededGenerator) async throws {
        let lock = try client.readWriteLock(Paths.readWrite, options: options)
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

    /// A new result every few seconds, and all have to get the same one.
    private func result(_ random: inout SeededGenerator) async throws {
        let key = "\(Paths.results)/\(Int((ContinuousClock.now - assignment.start) / .seconds(3)))"
        let length = holdLength(&random)
        let bytes = try await client.runOnce(key).value { _ in
            try await Task.sleep(for: length)
            return Array(UUID().uuidString.utf8)
        }
        try await ledger.store(String(decoding: bytes, as: UTF8.self), for: key)
        try await Task.sleep(for: .milliseconds(500))
    }

    // MARK: Holding

    /// Asks for the locks at `paths`, holds them for a while, and writes down each step.
    private func attempt(
        _ paths: [String], permits: Int = 1, isCounted: Bool = true, _ random: inout SeededGenerator,
        _ acquire: (_ body: (Lease) async -> Void) async throws -> Void
    ) async throws {
        let contender = newContender(permits: permits)
        let length = holdLength(&random)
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
        _ paths: [String], _ contender: Contender, _ lease: Lease, isCounted: Bool = true, for length: Duration
    ) async {
        @Sendable func tell(_ kind: LockHistory.Kind) { for path in paths { journal.write(path, kind) } }
        let granted = lease.validUntil
        tell(.granted(contender, token: lease.fencingToken, validUntil: granted))
        // Beside the work, which may have to wait for the database while the lease is renewed.
        let renewals = Task {
            var until = granted
            while !Task.isCancelled {
                try await Task.sleep(for: .milliseconds(20))
                let promise = shutdown.promise(from: until, to: lease.validUntil)
                guard promise != until else { continue }
                until = promise
                tell(.renewed(contender, validUntil: until))
            }
        }
        await withTaskCancellationHandler {
            var counters: [String: Int] = [:]
            if isCounted {
                for path in paths { counters[path] = try? await ledger.begin(path, lease.fencingToken) }
            }
            try? await Task.sleep(for: length)
            // Real work takes time to stop, and only then can a lock that is handed over too early have two holders.
            if shutdown.hasBegun { await Task { try? await Task.sleep(for: assignment.windDown) }.value }
            // Without a look at the lease: what the database has to refuse is to come to the database.
            for (path, value) in counters { try? await ledger.end(path, lease.fencingToken, value: value + 1) }
            // This may wait for a thread, and a cancellation in that time has to be written down, too.
            renewals.cancel()
            _ = await renewals.result
        } onCancel: {
            tell(.cancelled(contender))
            pauses.explainStop(of: contender.name)
        }
        tell(.bodyEnded(contender))
    }

    private func newContender(permits: Int = 1) -> Contender {
        let number = Self.attempts.add(1, ordering: .relaxed).newValue
        return Contender("\(assignment.number)-\(getpid())-\(number)", permits: permits)
    }

    /// Mostly a few milliseconds, and sometimes so long that a fault has to come in between.
    private func holdLength(_ random: inout SeededGenerator) -> Duration {
        assignment.holdLength ?? .milliseconds(Int(random.next() % (random.next() % 20 == 0 ? 5000 : 20)))
    }
}

extension WorkerAssignment {
    /// The seed for one of the worker's jobs.
    fileprivate func seed(of job: String) -> UInt64 {
        // Not `hashValue`, which is another one in each process.
        job.utf8.reduce(seed &+ UInt64(number)) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }
}
