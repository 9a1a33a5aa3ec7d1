#if NIOTransport
/// Decides which server to try next, how long to wait for it, and when to end the session instead. It is a pure value,
/// with no clock or I/O.
struct ReconnectPolicy: Sendable {
    enum Decision: Equatable {
        case retry(after: Duration)
        case endSession(ZooKeeperError.Code)
    }

    /// The least time between a failed attempt and the next one.
    static let retryDelay = Duration.milliseconds(40)

    /// The numeric addresses, in the order in which they are tried.
    private(set) var addresses: [String]
    /// The address of the current attempt or connection.
    private(set) var current: String?
    /// The failure with which the policy has ended the session.
    private(set) var rejection: ZooKeeperError?
    private var nextIndex = 0
    private var isConnected = false
    private var attemptStart = Uptime.origin
    /// The number of failed attempts since the last connection, or since the last pause.
    private var failuresInRound = 0
    /// The number of times that every server has failed since the last connection.
    private var failedRounds = 0
    /// The number of attempts for each address, from which the driver chooses one of its host names.
    private var turns: [String: Int] = [:]
    private var timeouts = ConnectTimeoutPolicy()
    private var handshakes = HandshakePolicy()

    init(addresses: [String]) { self.addresses = addresses }

    /// The latest failure for each server since the last connection.
    var failures: [ConnectionFailure] {
        handshakes.failures.values.filter { addresses.contains(HostResolver.address(of: $0.server)) }
            .sorted { $0.route < $1.route }
    }

    // MARK: Attempts

    /// Returns the next address, and how many attempts it has had.
    mutating func beginAttempt(at now: Uptime) -> (address: String, turn: Int)? {
        guard !addresses.isEmpty else { return nil }
        let address = addresses[nextIndex % addresses.count]
        (nextIndex, current, attemptStart) = ((nextIndex + 1) % addresses.count, address, now)
        turns[address, default: 0] += 1
        recordProgress(at: now)
        return (address, turns[address, default: 0])
    }

    /// Gives the next round trip of a secure handshake the full time.
    mutating func recordProgress(at now: Uptime) { timeouts.attemptStart = now }

    /// Returns how long to wait before checking the attempt again, or `nil` if it must be abandoned.
    mutating func checkAttempt(at now: Uptime, serverCount: Int, sessionTimeout: Duration) -> Duration? {
        let remaining = attemptStart + sessionTimeout * 2 / 3 - now
        guard remaining > .zero else { return nil }
        switch timeouts.evaluate(at: now, addresses: serverCount) {
        case .wait(let time): return min(time, remaining)
        case .abandon: return nil
        // Keep checking, because new addresses restart the policy.
        case .keepWaiting: return min(ConnectTimeoutPolicy.limit, remaining)
        }
    }

    mutating func recordConnection() {
        (isConnected, failuresInRound, failedRounds, timeouts) = (true, 0, 0, ConnectTimeoutPolicy())
        handshakes.recordSuccess()
    }

    /// Records the end of a connection, or of an attempt that its server is not to blame for.
    mutating func recordDisconnection() { (current, isConnected) = (nil, false) }

    /// Records a failed attempt; see ``HandshakePolicy`` for the parameters.
    mutating func recordFailure(
        _ failure: ConnectionFailure, renewedSession: Bool, at now: Uptime, servers: [ServerRoute],
        sessionTimeout: Duration
    ) -> Decision {
        recordDisconnection()
        let isRepeated = failure.explanation != nil && handshakes.failures[failure.route]?.explanation != nil
        if let code = handshakes.record(
            failure, renewedSession: renewedSession, at: now, untried: servers, sessionTimeout: sessionTimeout)
        {
            rejection = ZooKeeperError(code, operation: "connect", detail: failures.summary)
            return .endSession(code)
        }
        var delay = isRepeated ? HandshakePolicy.retryDelay : Self.retryDelay
        failuresInRound += 1
        if failuresInRound >= addresses.count {
            // Every server has failed, so the ensemble is probably electing a leader. Slow down if that takes long.
            (failuresInRound, failedRounds) = (0, failedRounds + 1)
            delay = max(delay, min(Self.retryDelay + sessionTimeout / (failedRounds > 10 ? 30 : 60), .seconds(1)))
        }
        return .retry(after: delay)
    }

    // MARK: Changing the servers

    /// Replaces the addresses. New ones are tried first.
    ///
    /// - Parameter chance: A random number in `0..<1`. If the list grows, it decides whether to move to a new server, so
    ///   that the clients end up spread evenly.
    /// - Returns: Whether to abandon the current attempt or connection.
    mutating func replaceAddresses(with wanted: [String], keepingOthers keepsOthers: Bool, chance: Double) -> Bool {
        let previous = addresses
        let updated = wanted + (keepsOthers ? previous.filter { !wanted.contains($0) } : [])
        guard !wanted.isEmpty, Set(updated) != Set(previous) else { return false }
        use(updated.filter { !previous.contains($0) } + updated.filter(previous.contains))
        guard isConnected, let current, updated.contains(current) else { return true }
        return chance < 1 - Double(previous.count) / Double(updated.count)
    }

    /// Adds addresses without disturbing the current attempt or connection. They are tried next.
    mutating func addAddresses(_ added: [String]) {
        let new = added.filter { !addresses.contains($0) }
        if !new.isEmpty { use(new + addresses[nextIndex...] + addresses[..<nextIndex]) }
    }

    private mutating func use(_ ordered: [String]) {
        var seen = Set<String>()
        let unique = ordered.filter { seen.insert($0).inserted }
        // The current server is the least promising one for the next attempt.
        addresses = unique.filter { $0 != current } + unique.filter { $0 == current }
        (nextIndex, failuresInRound) = (0, 0)
        timeouts = ConnectTimeoutPolicy(attemptStart: timeouts.attemptStart)
        turns = turns.filter { seen.contains($0.key) }
        handshakes.forgetFailures { !seen.contains(HostResolver.address(of: $0.address)) }
    }
}
#endif
