/// Decides which servers a session connects to, how long it waits for them, and when it ends instead. It is a pure
/// value, with no clock or I/O.
///
/// An attempt first opens a TCP connection, and then performs the handshakes for TLS, the session and SASL. TCP
/// connections race, so a dead address costs little time. Handshakes never do, because each takes the session over.
///
/// A transport records what has happened, and then performs ``nextAction(at:)`` until that returns `wait`. Events for an
/// attempt that has ended are ignored.
struct ConnectionPolicy: Sendable {
    struct Attempt: Hashable, Sendable {
        /// Identifies the attempt within its transport. Numbers start at 1, so that 0 can stand for no connection.
        let number: UInt32
        let target: ServerTarget
    }

    enum Action: Hashable, Sendable {
        /// Open a TCP connection, but send nothing.
        case dial(Attempt)
        case handshake(Attempt)
        /// Close the connection, at any stage, without closing the session.
        case close(Attempt)
        /// Make the kernel close the established connection if data stays unacknowledged for this long. Zero selects
        /// the system's default.
        case setUserTimeout(Duration)
        /// Check the TLS and SASL settings for a server that is unreachable, so that the outage does not hide a mistake.
        case checkSettings(ServerTarget)
        case endSession(ZooKeeperError.Code)
        /// Call again at this time, or after the next event.
        case wait(until: Uptime?)
    }

    enum Stage: Sendable {
        case negotiating
        case waitingForKDC
        /// The server has accepted the session, and thereby renewed it.
        case authenticating
    }

    struct Handshake: Sendable {
        let attempt: Attempt
        let start: Uptime
        var lastProgress: Uptime
        /// The time for each round trip.
        var limit: Duration
        var stage: Stage
    }

    /// The requested session timeout before the first connection, and the negotiated one afterwards.
    var sessionTimeout = Duration.zero
    /// The host names that have no address yet. A new session does not end before their servers have been tried.
    var pendingNames: [String] = []
    var rotation = ServerRotation()
    var dials: [(attempt: Attempt, start: Uptime)] = []
    /// The attempts whose TCP connections are open, and that wait for their turn to perform a handshake.
    var opened: [Attempt] = []
    var handshake: Handshake?
    var connection: Attempt?
    var outcomes = HandshakePolicy()
    /// The failure with which the policy has ended the session.
    var rejection: ZooKeeperError?
    /// How the latest established connection ended.
    private(set) var departure: Departure?
    var queuedActions: [Action] = []
    var earliestDial = Uptime.origin
    /// How long a server has for its first response, or `nil` for a new session, on which no lease depends yet.
    var urgentLimit: Duration?
    /// Whether the session has sent enough data to fill the receive window of a server that is not reading.
    var mayFillWindow = false { didSet { updateUserTimeout() } }
    private var lastNumber: UInt32 = 0
    private var suspensionCount = 0

    init(targets: [ServerTarget], urgentLimit: Duration? = nil) {
        rotation.replace(with: targets)
        self.urgentLimit = urgentLimit
    }

    mutating func nextAction(at now: Uptime) -> Action {
        if queuedActions.isEmpty { abandonOverdueAttempts(at: now) }
        if !queuedActions.isEmpty { return queuedActions.removeFirst() }
        if handshake == nil, !opened.isEmpty { return .handshake(beginHandshake(at: now)) }
        var due = attemptDeadline
        let needsConnection = handshake == nil && connection == nil
        let mayConnect = suspensionCount == 0 && rejection == nil
        if needsConnection, mayConnect,
            let (target, time) = rotation.next(at: max(now, earliestDial), besides: dials.map(\.attempt.target))
        {
            guard time > now else { return .dial(beginAttempt(to: target, at: now)) }
            due = min(due ?? time, time)
        }
        return .wait(until: due)
    }

    private mutating func beginAttempt(to target: ServerTarget, at now: Uptime) -> Attempt {
        lastNumber = max(1, lastNumber &+ 1)
        let attempt = Attempt(number: lastNumber, target: target)
        dials.append((attempt, now))
        rotation.moveToBack(target)
        earliestDial = now + baseLimit / 4
        return attempt
    }

    // MARK: The established connection

    /// Records that the server has accepted the session with this timeout.
    mutating func recordConnection(_ attempt: Attempt, timeout: Duration) {
        guard let start = handshake?.start, handshake?.attempt == attempt else { return }
        handshake = nil
        connection = attempt
        // Limit the rate of connections to a peer that accepts the session and then closes the connection.
        earliestDial = start + .milliseconds(100)
        // A peer that is not a server can report any value.
        sessionTimeout = max(timeout, .milliseconds(100))
        // A lease may depend on the session from now on, so a server gets little time to respond to a reconnect.
        urgentLimit = sessionTimeout / 12
        closeAttempts { _ in true }
        rotation.recordConnection(to: attempt.target)
        outcomes.recordSuccess()
        // The kernel's timeout for unacknowledged data must be set for each connection.
        updateUserTimeout()
    }

    /// Closes the established connection, if there is one.
    mutating func leave(because reason: Departure.Reason) {
        guard let left = connection.take() else { return }
        departure = Departure(server: left.target.route, reason: reason)
        // This server has just responded, whereas the others may be down.
        if reason == .leaseGap { rotation.moveToFront { $0 == left.target } }
        queuedActions.append(.close(left))
    }

    /// Leaves a stalled connection for a server that is known to work.
    mutating func failOver(to target: ServerTarget, at now: Uptime) {
        guard let stalled = connection?.target else { return }
        leave(because: .stalled)
        rotation.moveToFront { $0 == target }
        if target == stalled {
            // The address may belong to a load balancer, which may choose the stalled server again. Shorten the wait
            // for a server's first response, to leave time for several attempts.
            urgentLimit = sessionTimeout / 32
        } else {
            // Prefer the other servers for a while, because a silent handshake would block all other attempts.
            rotation.update(stalled) { [baseLimit] in $0.avoidedUntil = now + baseLimit * 2 }
        }
    }

    /// A machine that no longer acknowledges packets is left after 1/8 of the session timeout, if there is another.
    /// This needs no temporary session, and works even if the ``FailoverPolicy`` is disabled. Linux would also count
    /// the time for which the window of a healthy machine is closed.
    private mutating func updateUserTimeout() {
        guard let connection else { return }
        let hasAlternative = rotation.targets.contains { $0 != connection.target }
        queuedActions.append(.setUserTimeout(hasAlternative && !mayFillWindow ? sessionTimeout / 8 : .zero))
    }

    /// Disconnects until a matching call of ``resume()``.
    mutating func suspend() {
        suspensionCount += 1
        leave(because: .closed)
        closeAttempts { _ in true }
    }

    mutating func resume() { suspensionCount -= 1 }

    // MARK: Changing the servers

    /// Replaces the servers after a DNS lookup. New ones are tried first. The current attempts and connection continue,
    /// because a name server may return only some of the addresses.
    mutating func refreshTargets(_ targets: [ServerTarget]) {
        guard !targets.isEmpty, Set(targets) != Set(rotation.targets) else { return }
        let limit = baseLimit
        if rotation.replace(with: targets) { handshake?.limit = limit }
        if let connection { rotation.recordConnection(to: connection.target) }
        outcomes.forgetFailures { route in !targets.contains { $0.route == route } }
        updateUserTimeout()
    }

    /// Replaces the servers at the application's request, and stops using all others.
    ///
    /// - Parameter chance: A random number in `0..<1`. If the list grows, it decides whether to move to a new server, so
    ///   that the clients end up spread evenly.
    mutating func replaceTargets(_ targets: [ServerTarget], chance: Double) {
        guard !targets.isEmpty else { return }
        let previousCount = rotation.targets.count
        func isRemoved(_ target: ServerTarget) -> Bool { !targets.contains { $0.address == target.address } }
        refreshTargets(targets)
        closeAttempts(where: isRemoved)
        guard let connection else { return }
        if isRemoved(connection.target) || chance < 1 - Double(previousCount) / Double(rotation.targets.count) {
            leave(because: .serversUpdated)
        }
    }
}
