/// Follows each attempt until it has connected or failed.
extension ConnectionPolicy {
    /// The pause between a failed attempt and the next one.
    private static let retryDelay = Duration.milliseconds(40)
    /// How long a handshake may wait for the KDC before ``failures(at:)`` lists that as a failure.
    private static let silentKDCDelay = Duration.milliseconds(500)
    private static let maximumDials = 8

    /// How long a healthy server may take to respond. TCP connections start a quarter of this time apart.
    var baseLimit: Duration { min(max(urgentLimit ?? .seconds(1), .milliseconds(300)), .seconds(1)) }

    /// The kernel repeats a connection request after one second, and ever more rarely afterwards. A new attempt
    /// therefore notices sooner that the network has recovered.
    private var dialLimit: Duration { max(.seconds(2), sessionTimeout / 6) }

    /// The latest failure for each server since the last connection, including attempts that are overdue.
    func failures(at now: Uptime) -> [ConnectionFailure] {
        var failures = outcomes.failures
        for (attempt, start) in dials where now - start >= baseLimit {
            failures[attempt.target.route] = ConnectionFailure.timedOut.on(attempt.target.route)
        }
        if let handshake, handshake.stage == .waitingForKDC, now - handshake.lastProgress > Self.silentKDCDelay {
            failures[handshake.attempt.target.route] = ConnectionFailure.silentKDC.on(handshake.attempt.target.route)
        }
        return failures.values.sorted { $0.route < $1.route }
    }

    // MARK: Progress

    /// Records that a TCP connection is open.
    mutating func recordDial(_ attempt: Attempt) {
        let wasPending = removeDial(attempt)
        guard wasPending else { return }
        opened.append(attempt)
        // Handshakes run one at a time. Do not let the current one keep a more promising server waiting for long.
        guard let current = handshake?.attempt.target else { return }
        let isMorePromising = rotation.silenceCount(of: attempt.target) < rotation.silenceCount(of: current)
        let limit = baseLimit
        if isMorePromising { handshake?.limit = limit }
    }

    mutating func beginHandshake(at now: Uptime) -> Attempt {
        let attempt = opened.removeFirst()
        // The worker threads may all be waiting for the KDC still, in which case this attempt reports nothing.
        let isBlocked = outcomes.failures.values.contains { $0.explanation == ConnectionFailure.silentKDC.explanation }
        handshake = Handshake(
            attempt: attempt, start: now, lastProgress: now, limit: handshakeLimit(for: attempt.target),
            stage: isBlocked ? .waitingForKDC : .negotiating)
        return attempt
    }

    /// Each silent handshake makes it likelier that the ensemble is only slow, so the next one gets more time.
    private func handshakeLimit(for target: ServerTarget) -> Duration {
        let isRepeated = rotation.silenceCount(of: target) > 0
        // A new session has no lease to keep, and each handshake that it abandons leaves a session on the servers.
        // However, do not wait for a leader that the other servers are replacing.
        if isRepeated, urgentLimit == nil, !rotation.mayBeReplacing(target) { return sessionTimeout }
        return (0..<min(rotation.silenceCount, isRepeated ? 20 : 1)).reduce(baseLimit) { limit, _ in limit * 3 / 2 }
    }

    /// Gives the next round trip of a secure handshake the full time.
    mutating func recordProgress(_ attempt: Attempt, stage: Stage? = nil, at now: Uptime) {
        guard handshake?.attempt == attempt else { return }
        handshake?.lastProgress = now
        if let stage { handshake?.stage = stage }
    }

    // MARK: Failures

    /// Records that an attempt or the established connection has failed.
    mutating func recordFailure(_ attempt: Attempt, _ failure: ConnectionFailure, at now: Uptime) {
        if connection == attempt { return leave(because: failure == .timedOut ? .timedOut : .closed) }
        let wasInHandshake = handshake?.attempt == attempt
        let hasRenewedSession = wasInHandshake && handshake?.stage == .authenticating
        if wasInHandshake {
            handshake = nil
            queuedActions.append(.close(attempt))
            // No attempt starts during a handshake, so the pause before the next one begins now.
            earliestDial = now + Self.retryDelay
        } else {
            let wasPending = removeDial(attempt)
            guard wasPending else { return }
            queuedActions.append(.close(attempt))
            // An unreachable server must not hide a mistake in the TLS or SASL settings of a new session.
            if outcomes.connectionCount == 0 { queuedActions.append(.checkSettings(attempt.target)) }
            // TCP connections race, so this failure must not delay one that is due sooner.
            earliestDial = min(earliestDial, now + Self.retryDelay)
        }
        delayRetry(of: attempt.target, after: failure, wasInHandshake: wasInHandshake, at: now)
        record(failure, of: attempt.target, renewedSession: hasRenewedSession, at: now)
    }

    /// Counts a server's failure, and decides when that server may be tried again.
    private mutating func delayRetry(
        of target: ServerTarget, after failure: ConnectionFailure, wasInHandshake: Bool, at now: Uptime
    ) {
        // A failure with an explanation, such as one of TLS or SASL, gets a longer pause if it follows another.
        let isRepeated = failure.explanation != nil && outcomes.failures[target.route]?.explanation != nil
        rotation.update(target) { [sessionTimeout] server in
            server.failureCount += 1
            // A timeout has been a sufficient pause.
            guard failure != .timedOut else { return }
            // During an election, a server accepts TCP connections but closes them in the handshake.
            if wasInHandshake { server.mayBeElecting = true }
            // Retry often, because the ensemble is probably just electing a leader. Slow down if that takes long.
            let isTakingLong = server.failureCount > 20
            let attemptsPerTimeout = isTakingLong ? 30 : 60
            let pause = min(Self.retryDelay + sessionTimeout / attemptsPerTimeout, .seconds(1))
            server.retryTime = now + max(pause, isRepeated ? HandshakePolicy.retryDelay : .zero)
        }
    }

    /// Records the result of ``Action/checkSettings(_:)``.
    mutating func recordInvalidSettings(for target: ServerTarget, _ failure: ConnectionFailure, at now: Uptime) {
        if outcomes.connectionCount == 0 { record(failure, of: target, renewedSession: false, at: now) }
    }

    /// Passes a failure to the ``HandshakePolicy``, and ends the session if that policy requires it. Does nothing if
    /// the session has already been ended, or no longer uses the server.
    private mutating func record(
        _ failure: ConnectionFailure, of target: ServerTarget, renewedSession: Bool, at now: Uptime
    ) {
        guard rejection == nil, rotation.targets.contains(target) else { return }
        let servers = rotation.targets.map(\.route) + pendingNames.map { ServerRoute(name: $0) }
        let code = outcomes.record(
            failure.on(target.route), renewedSession: renewedSession, at: now, untried: servers,
            sessionTimeout: sessionTimeout)
        guard let code else { return }
        closeAttempts { _ in true }
        rejection = ZooKeeperError(code, operation: "connect", detail: failures(at: now).summary)
        queuedActions.append(.endSession(code))
    }

    /// Ends attempts without blaming their servers.
    mutating func closeAttempts(where isClosed: (ServerTarget) -> Bool) {
        for attempt in dials.map(\.attempt) + opened where isClosed(attempt.target) && removeDial(attempt) {
            queuedActions.append(.close(attempt))
        }
        guard let attempt = handshake?.attempt, isClosed(attempt.target) else { return }
        handshake = nil
        queuedActions.append(.close(attempt))
    }

    /// Removes an attempt that has not started its handshake, and returns whether there was one.
    private mutating func removeDial(_ attempt: Attempt) -> Bool {
        dials.firstIndex { $0.attempt == attempt }.map { dials.remove(at: $0) } != nil
            || opened.firstIndex(of: attempt).map { opened.remove(at: $0) } != nil
    }

    // MARK: Timeouts

    /// When the next attempt times out.
    var attemptDeadline: Uptime? {
        [dials.first.map { $0.start + dialLimit }, handshake.map(deadline)].compactMap { $0 }.min()
    }

    private func deadline(of handshake: Handshake) -> Uptime {
        min(handshake.lastProgress + handshake.limit, handshake.start + sessionTimeout * 2 / 3)
    }

    /// Fails the TCP connections that are overdue or exceed ``maximumDials``, oldest first, and an overdue handshake.
    mutating func abandonOverdueAttempts(at now: Uptime) {
        while let (attempt, start) = dials.first, now >= start + dialLimit || dials.count > Self.maximumDials {
            recordFailure(attempt, .timedOut, at: now)
        }
        // A check this late means that the process was paused, not that the server is slow.
        if let late = handshake, now > deadline(of: late) + late.limit / 2 { handshake?.lastProgress = now }
        guard let overdue = handshake, now >= deadline(of: overdue) else { return }
        // A silent handshake blocks all other attempts, so prefer the other servers while a lease may be running out.
        let mayHaveLease = urgentLimit != nil
        let avoidedUntil = mayHaveLease ? now + baseLimit * 2 : now
        rotation.update(overdue.attempt.target) { server in
            server.silenceCount += 1
            server.avoidedUntil = avoidedUntil
        }
        recordFailure(overdue.attempt, overdue.stage == .waitingForKDC ? .silentKDC : .timedOut, at: now)
    }
}
