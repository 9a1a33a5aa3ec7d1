import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// The recipe that a workload calls.
struct Recipe: Codable {
    enum Kind: String, Codable {
        case lock, keyed, readWrite = "read-write", semaphore, batch, turns, multi, striped, once, election
    }

    var kind: Kind
    var permits: Int?
    var batchSize: Int?
    var bodySeconds: Double?
    /// If `nil`, a call does not wait for other contenders.
    var timeoutSeconds: Double?
    /// If `true`, a call for one lock waits without a timeout, and therefore joins even a long queue on the servers.
    var waitsIndefinitely: Bool?
    /// When a deadline cancels the call, including its body.
    var cancelSeconds: Double?
    /// The pause before a batch claim that waits tries again.
    var retrySeconds: Double?
    /// The timeout of each attempt of a batch claim.
    var claimSeconds: Double?
    var maximumHoldSeconds: Double?
}

/// Calls a recipe with a body that sleeps, and counts the bodies that overlap although they must not.
final class RecipeCaller: Sendable {
    private let recipe: Recipe
    private let path: String
    /// How much of each key the running bodies occupy. A writer occupies the whole capacity, and other bodies one.
    private let occupied = Mutex<[String: Int]>([:])
    /// When the latest body that sleeps ended, for each key.
    private let lastHeld = Mutex<[String: ContinuousClock.Instant]>([:])
    private let capacity: Int
    let overlaps = Atomic(0)

    init(_ recipe: Recipe, at path: String) {
        (self.recipe, self.path) = (recipe, path)
        capacity = recipe.kind == .readWrite ? Int(Int32.max) : recipe.permits ?? 1
    }

    /// Returns 1 if the body ran and 0 if the call was busy or cancelled, or the fraction of a full batch that it got.
    ///
    /// - Parameter keys: The keys or items. The other recipes use `path/key` for the first key.
    func call(_ keys: [String], writes: Bool = false, on client: ZooKeeperClient) async throws -> Double {
        guard let seconds = recipe.cancelSeconds else { return try await perform(keys, writes: writes, on: client) }
        return try await withThrowingTaskGroup(of: Double.self) { group in
            group.addTask { try await self.perform(keys, writes: writes, on: client) }
            group.addTask {
                try await Task.sleep(for: .seconds(seconds))
                return 0
            }
            defer { group.cancelAll() }
            return try await group.next() ?? 0
        }
    }

    private func perform(_ keys: [String], writes: Bool, on client: ZooKeeperClient) async throws -> Double {
        let timeout = recipe.timeoutSeconds.map { Duration.seconds($0) }
        let hold = recipe.maximumHoldSeconds.map { Duration.seconds($0) }
        var first: String { "\(path)/\(keys[0])" }
        let weight = writes ? capacity : 1

        func run(_ lock: some Lockable) async throws -> Double {
            if timeout != nil || recipe.waitsIndefinitely == true {
                return try await lock.withLock(timeout: timeout) { _ in try await body(keys, weight) }
            }
            return try await lock.withLockIfAvailable { _ in try await body(keys, weight) } ?? 0
        }

        switch recipe.kind {
        case .lock: return try await run(client.lock(first, options: .init(maximumHold: hold)))
        case .turns:
            var options = DistributedLock.Options(maximumHold: hold)
            options.fairness = .perProcess(maxConsecutive: 100)
            return try await run(client.lock(first, options: options))
        case .semaphore:
            return try await run(client.semaphore(first, permits: capacity, options: .init(maximumHold: hold)))
        case .readWrite:
            let lock = try client.readWriteLock(first, options: .init(maximumHold: hold))
            return try await run(writes ? lock.writeLock : lock.readLock)
        case .keyed:
            let keyed = try client.keyedLock(path, options: .init(maximumHold: hold))
            return try await lock(keys, of: keyed, timeout: timeout) ?? 0
        case .batch:
            let batches = try client.batchClaim(path, options: .init(maximumHold: hold))
            return try await claim(keys, from: batches, until: .now + (timeout ?? .zero))
        case .multi:
            let lock = try client.multiLock(keys.map { "\(path)/\($0)" }, options: .init(maximumHold: hold))
            return try await lock.withLocks(timeout: timeout ?? .zero) { _ in try await body(keys) }
        case .striped:
            let lock = try client.stripedLock(path, stripes: 1024, options: .init(maximumHold: hold))
            return try await lock.withLocks(keys, timeout: timeout ?? .zero) { _ in try await body(keys) }
        case .election:
            return try await client.election(first).withLeadership(timeout: timeout) { _ in try await body(keys) }
        case .once:
            let once = try client.runOnce(first, options: .init(maximumHold: hold))
            return try await once.value(as: Double.self, timeout: timeout ?? .zero) { _ in try await body(keys) }
        }
    }

    func hasHeld(anyOf keys: [String], since start: ContinuousClock.Instant) -> Bool {
        keys.contains { key in
            occupied.withLock { $0[key] != nil } || lastHeld.withLock { $0[key].map { $0 >= start } ?? false }
        }
    }

    private func lock(_ keys: [String], of lock: KeyedLock, timeout: Duration?) async throws -> Double? {
        switch (keys.count, timeout) {
        case (1, nil): try await lock.withLockIfAvailable(keys[0]) { _ in try await body(keys) }
        case (1, _): try await lock.withLock(keys[0], timeout: timeout) { _ in try await body(keys) }
        case (_, nil): try await lock.withLocksIfAvailable(keys) { _ in try await body(keys) }
        default: try await lock.withLocks(keys, timeout: timeout) { _ in try await body(keys) }
        }
    }

    private func claim(_ items: [String], from claim: BatchClaim, until end: ContinuousClock.Instant) async throws
        -> Double
    {
        let (size, pause) = (recipe.batchSize ?? 1, Duration.seconds(recipe.retrySeconds ?? 1))
        let timeout = recipe.claimSeconds.map { Duration.seconds($0) }
        while true {
            let count = try await claim.withBatch(of: items, upTo: size, timeout: timeout) { batch in
                let claimed = batch.items.map(\.id)
                if !claimed.isEmpty { _ = try await body(claimed) }
                return claimed.count
            }
            if count > 0 || .now + pause >= end { return Double(count) / Double(size) }
            try await Task.sleep(for: pause)
        }
    }

    private func body(_ keys: [String], _ weight: Int = 1) async throws -> Double {
        occupy(keys, weight)
        defer { occupy(keys, -weight) }
        guard let seconds = recipe.bodySeconds else { return 1 }
        defer { lastHeld.withLock { for key in keys { $0[key] = .now } } }
        try await Task.sleep(for: .seconds(seconds))
        return 1
    }

    private func occupy(_ keys: [String], _ change: Int) {
        occupied.withLock { occupied in
            for key in keys {
                let total = occupied[key, default: 0] + change
                occupied[key] = total == 0 ? nil : total
                if change > 0, total > capacity { overlaps.add(1, ordering: .relaxed) }
            }
        }
    }
}
