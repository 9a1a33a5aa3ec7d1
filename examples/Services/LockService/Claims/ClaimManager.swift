import Foundation
import Logging
import ServiceLifecycle
import ZooKeeperLocks

/// Manages the claims that this instance owns. A claim lasts for as long as its client renews it.
actor ClaimManager: Service {
    /// Limits that prevent one client from exhausting the service.
    struct Limits: Codable, Sendable {
        var claims = 10_000
        var claimsOfOneUser = 1_000
        var lifetime = 1.0...300.0
        var wait = 60.0
    }

    enum RequestError: Error {
        /// The lock has no such claim, or the claim ended long ago.
        case unknown
        case wrongSecret
        case ended(Claim.EndReason)
        case tooMany(String)
    }

    /// The longest time for which a new claim has no timers. It is far below any lifetime, and the wait of `enter`.
    private static let timerDelay: Duration = .milliseconds(50)

    let instance: String
    private let store: LockStore
    private let limits: Limits
    private let metrics: ServiceMetrics
    private let logger: Logger
    private var claims: [String: Claim] = [:]
    /// The claims that have no timers yet. Some may have ended.
    private var newClaims: [String] = []
    private var claimCountsByUser: [String: Int] = [:]
    private var ended: EndedClaims = EndedClaims()
    private(set) var isShuttingDown = false

    init(instance: String, store: LockStore, limits: Limits, metrics: ServiceMetrics, logger: Logger) {
        self.instance = instance
        self.store = store
        self.limits = limits
        self.metrics = metrics
        self.logger = logger
    }

    // MARK: Shutting down

    /// Waits for a graceful shutdown or for cancellation, and then ends all claims without breaking a promise.
    func run() async throws {
        try? await gracefulShutdown()
        // Holders rely on their promised time even if this task is cancelled, so the wait runs in its own task.
        await Task { await drain() }.value
    }

    /// Ends waiting claims immediately, and each held claim when it is released or its promised time has passed. No
    /// promise exceeds the session's lease, so this takes less than one session timeout.
    private func drain() async {
        isShuttingDown = true
        let active = Array(claims.values)
        for claim in active { claims[claim.id]?.isShuttingDown = true }
        let promised = active.map(\.promisedTime).filter { $0 > .zero }
        if let longest = promised.max() {
            logger.info(
                "shutting down after each held lock is released or its promised time has passed",
                metadata: ["locks": "\(promised.count)", "seconds": "\(Int((longest / .seconds(1)).rounded(.up)))"])
        }
        await withDiscardingTaskGroup { group in
            for claim in active { group.addTask { await self.endAfterPromisedTime(claim.id) } }
        }
    }

    private func endAfterPromisedTime(_ id: String) async {
        while let claim = claims[id], claim.promisedTime > .zero {
            await change(of: id, within: claim.promisedTime)
        }
        await end(id, .shutDown)
    }

    // MARK: Client requests

    /// Joins a lock's queue, and returns the claim as soon as its position changes, or after `wait`.
    ///
    /// Cancel the task if the client disconnects. That ends the claim, because the client never learns its secret.
    func enter(
        _ lock: String, owner: String, user: String, lifetime: Duration, wait: Duration
    ) async throws(RequestError) -> Claim {
        guard !isShuttingDown else { throw .ended(.shutDown) }
        guard claims.count < limits.claims else { throw .tooMany("\(claims.count) claims on this instance") }
        let own = claimCountsByUser[user, default: 0]
        guard own < limits.claimsOfOneUser else { throw .tooMany("\(own) claims by \(user)") }
        var generator = SystemRandomNumberGenerator()
        let secret = (0..<4).map { _ in String(generator.next() as UInt64, radix: 36) }.joined()
        let id = "\(instance).\(UUID().uuidString.lowercased())"
        claims[id] = Claim(
            id: id, lock: lock, owner: owner, user: user, secret: secret, lifetime: lifetime, expiresAt: .now + lifetime
        )
        claimCountsByUser[user] = own + 1
        claims[id]?.hold = Task { await hold(id, lock, owner: owner) }
        let start = ContinuousClock.now
        await firstChange(of: id)
        let hasChanged = if case .waiting(ahead: nil) = claims[id]?.state { false } else { true }
        let key = Claim.Key(lock: lock, id: id, secret: secret)
        let entered = try await claim(key, wait: hasChanged ? .zero : wait - (.now - start))
        guard Task.isCancelled else { return entered }
        await end(id, .disconnected)
        throw .ended(.disconnected)
    }

    /// Renews a claim and returns it. For a waiting claim, this returns when its position changes or after `wait`.
    ///
    /// Cancel the task if the client disconnects. The claim then keeps its place, but it is not granted the lock unless
    /// the client sends another request before its turn.
    func claim(_ key: Claim.Key, wait: Duration) async throws(RequestError) -> Claim {
        let claim = try renew(key)
        guard wait > .zero, case .waiting = claim.state else { return claim }
        let poll = UUID()
        claims[key.id]?.polls[poll] = .now + wait
        await change(of: key.id, within: wait)
        claims[key.id]?.polls[poll] = nil
        guard Task.isCancelled else { return try renew(key) }
        await noteDisconnect(key.id)
        return try activeClaim(key)
    }

    /// Releases the lock or leaves its queue. This is idempotent, so a client can safely retry.
    func release(_ key: Claim.Key) async throws(RequestError) {
        do { _ = try activeClaim(key) } catch {
            guard case .ended = error else { throw error }
        }
        await end(key.id, .released)
    }

    var counts: (waiting: Int, held: Int) {
        claims.values.reduce(into: (0, 0)) { counts, claim in
            switch claim.state {
            case .waiting: counts.0 += 1
            case .held: counts.1 += 1
            }
        }
    }

    /// How many requests are waiting for a change of a claim.
    var longPolls: Int { claims.values.reduce(0) { $0 + $1.polls.count } }

    private func activeClaim(_ key: Claim.Key) throws(RequestError) -> Claim {
        if let claim = claims[key.id] {
            try authorize(key, for: claim.key)
            return claim
        }
        guard let record = ended.find(key.id, at: .now) else { throw .unknown }
        try authorize(key, for: record.key)
        throw .ended(record.reason)
    }

    private func authorize(_ key: Claim.Key, for actual: Claim.Key) throws(RequestError) {
        guard key.lock == actual.lock else { throw .unknown }
        guard actual.hasSecret(key.secret) else { throw .wrongSecret }
    }

    /// Extends the claim's lifetime and, if it holds the lock, its promised time. A shutdown extends neither.
    private func renew(_ key: Claim.Key) throws(RequestError) -> Claim {
        var claim = try activeClaim(key)
        if isShuttingDown {
            guard claim.promisedTime > .zero else { throw .ended(.shutDown) }
            return claim
        }
        claim.isDisconnected = false
        claim.expiresAt = .now + claim.lifetime
        if case .held(let lease) = claim.state {
            let until = min(claim.expiresAt, lease.validUntil)
            claim.promisedUntil = max(claim.promisedUntil ?? until, until)
        }
        claims[key.id] = claim
        return claim
    }

    private func noteDisconnect(_ id: String) async {
        guard let claim = claims[id], claim.polls.isEmpty, claim.promisedUntil == nil else { return }
        // The lock was granted at the moment of the disconnect, and the client does not know.
        if case .held = claim.state { return await end(id, .disconnected) }
        claims[id]?.isDisconnected = true
        claims[id]?.expiresAt = .now + claim.lifetime
    }

    // MARK: Claim lifecycle

    private func hold(_ id: String, _ lock: String, owner: String) async {
        // The claim may have ended before this task started.
        guard claims[id] != nil else { return }
        let start = ContinuousClock.now
        do {
            let lease = try await store.acquire(lock, owner: owner) { ahead in
                // Do not report position 0. The grant follows immediately, and a long poll should return that instead.
                if ahead > 0 { Task { await self.moved(id, ahead: ahead) } }
            }
            if claims[id]?.isDisconnected == true { await end(id, .disconnected) }
            guard claims[id] != nil else { return await lease.release() }
            set(id, .held(lease))
            metrics.granted(after: .now - start)
            // The stream ends when the lease is released or lost.
            for await _ in lease.events {}
            try lease.checkHeld()
        } catch LockError.lost(_, let reason, _) {
            await end(id, .lost, cause: "\(reason)")
        } catch {
            await end(id, .refused, cause: "\(error)")
        }
    }

    private func moved(_ id: String, ahead: Int) {
        guard case .waiting(let last) = claims[id]?.state, last != ahead else { return }
        set(id, .waiting(ahead: ahead))
    }

    private func set(_ id: String, _ state: Claim.State) {
        claims[id]?.state = state
        resumeCreator(of: id)
        claims[id]?.watchers.values.forEach { $0.yield() }
    }

    private func end(_ id: String, _ end: Claim.EndReason, cause: String? = nil) async {
        resumeCreator(of: id)
        guard let claim = claims.removeValue(forKey: id) else { return }
        claimCountsByUser[claim.user]? -= 1
        ended.add(claim.key, reason: end, at: .now)
        claim.watchers.values.forEach { $0.yield() }
        metrics.ended(end)
        logger.report(end, of: claim, cause: cause)
        claim.hold?.cancel()
        claim.expiry?.cancel()
        if case .held(let lease) = claim.state { await lease.release() }
    }

    // MARK: Timers

    /// Waits until a new claim changes, or gets its timers.
    ///
    /// Most claims are granted immediately, and many are released soon afterwards. Their timers would cost more than their
    /// locks, so the new claims share one.
    private func firstChange(of id: String) async {
        if newClaims.isEmpty { Task { await startTimersOfNewClaims() } }
        newClaims.append(id)
        await withCheckedContinuation { claims[id]?.creator = $0 }
    }

    private func startTimersOfNewClaims() async {
        try? await Task.sleep(for: Self.timerDelay)
        for id in newClaims where claims[id] != nil {
            claims[id]?.expiry = Task { await monitorExpiry(id) }
            resumeCreator(of: id)
        }
        newClaims = []
    }

    private func resumeCreator(of id: String) { claims[id]?.creator.take()?.resume() }

    /// Ends the claim if it is not renewed in time.
    private func monitorExpiry(_ id: String) async {
        while let claim = claims[id] {
            let due = claim.polls.values.reduce(claim.expiresAt) { max($0, $1 + claim.lifetime) }
            guard due <= .now else {
                // Check again within one lifetime, because the deadline moves earlier when a long poll returns early.
                try? await Task.sleep(until: min(due, .now + claim.lifetime))
                continue
            }
            await end(id, isShuttingDown ? .shutDown : .notRenewed)
        }
    }

    private func change(of id: String, within limit: Duration) async {
        let (changes, continuation) = AsyncStream.makeStream(of: Void.self)
        let watcher = UUID()
        claims[id]?.watchers[watcher] = continuation
        let timer = Task {
            try? await Task.sleep(for: limit)
            continuation.finish()
        }
        for await _ in changes { break }
        timer.cancel()
        claims[id]?.watchers[watcher] = nil
    }
}
