/// Decides which session is a client's current one, and when to open the next. It is a pure value, with no clock or I/O.
///
/// Each *attempt* opens one session, starting with attempt 0. A session reports events on its transport's thread, so it
/// can connect, respond and even end before the thread that opens it reports `opened`. Events therefore carry the number
/// of their attempt, and those of an earlier attempt are ignored.
struct SessionLifecycle<Handle: Sendable, Waiter: Sendable>: Sendable {
    enum Event: Sendable {
        case opened(Handle)
        /// `isTransient` is set if `connect` should keep waiting, up to its timeout, instead of failing now.
        case openFailed(ZooKeeperError, isTransient: Bool)
        case connected(Handle)
        /// A server has responded to the request that ``Action/verify(_:attempt:)`` sent.
        case responded(Handle)
        case disconnected(Handle, hadResponse: Bool)
        case expired(Handle)
        /// The client has ended a session that the servers still have.
        case abandoned(Handle)
        /// `inHandshake` is set for a failure of TLS or SASL.
        case rejected(Handle, ZooKeeperError, inHandshake: Bool)
    }

    enum Action: Sendable {
        case open(attempt: Int, after: Duration)
        /// Send a request. A connection alone proves nothing, because any service can accept one and send bytes that the
        /// C client mistakes for a ZooKeeper handshake.
        case verify(Handle, attempt: Int)
        case resume([Waiter], with: Result<Handle, ZooKeeperError>)
        case publish(SessionState)
        /// Resume `connect`, unless it already has a result.
        case finishConnect(Result<Void, ZooKeeperError>)
        case beginOutage(Handle)
        case endOutage(Handle)
        case delayReconnect(Handle)
        case checkAuthentication(Handle)
        case logExpiry(Handle)
        case logRejection(ZooKeeperError)
        case logOpenFailure(ZooKeeperError)
        /// Close a session that has ended in the client, but is still alive on the servers.
        case closeOnServers(Handle)
        case close(Handle)
    }

    private enum Phase: Sendable {
        case opening
        case open(Handle)
        /// A server has responded to a request of the session.
        case established(Handle)
        case closed
    }

    private static var lostConnectionLimit: Int { 10 }
    private static var firstOpenDelay: Duration { .milliseconds(100) }

    var credentials: ClientCredentials
    private(set) var failures = SessionFailures()
    private var phase = Phase.opening
    private var attempt = 0
    /// The calls that are waiting for a session, by ID. There may be as many as there are lock calls.
    private var waiters: [UInt64: Waiter] = [:]
    private var lastWaiterID: UInt64 = 0
    /// The number of consecutive connections that were lost without a response.
    private var lostConnections = 0
    /// The number of consecutive sessions that ended without a response.
    private var rejectionCount = 0
    /// The delay before the next attempt if this one cannot open a session.
    private var openDelay = Self.firstOpenDelay

    init(credentials: [Credential]) { self.credentials = ClientCredentials(credentials) }

    /// The session that requests are sent on.
    var session: Handle? {
        switch phase {
        case .open(let session), .established(let session): session
        case .opening, .closed: nil
        }
    }

    var credentialsForNewSession: [Credential] {
        credentials.permanent + (failures.rejection?.code.requiresAuthentication == true ? credentials.offered : [])
    }

    private var isEstablished: Bool { if case .established = phase { true } else { false } }

    // MARK: Waiting for a session

    /// The result for a call that needs a session, or `nil` if the call must wait. It does not wait if no session can
    /// succeed until a setting changes.
    var immediateResult: Result<Handle, ZooKeeperError>? {
        if let session { return .success(session) }
        if case .closed = phase { return .failure(ZooKeeperError(.closed, operation: "connect")) }
        // After `notZooKeeper`, another address may belong to a real server.
        guard let rejection = failures.rejection, rejection.code != .notZooKeeper else { return nil }
        return rejection.code.requiresAuthentication && !credentials.offered.isEmpty ? nil : .failure(rejection)
    }

    var waiterCount: Int { waiters.count }

    /// Adds a call for which there is no ``immediateResult``, and returns its ID.
    mutating func addWaiter(_ waiter: Waiter) -> UInt64 {
        lastWaiterID += 1
        waiters[lastWaiterID] = waiter
        return lastWaiterID
    }

    mutating func removeWaiter(_ id: UInt64) -> Waiter? { waiters.removeValue(forKey: id) }

    private mutating func resumeWaiters() -> [Action] {
        guard !waiters.isEmpty, let result = immediateResult else { return [] }
        return [.resume(exchange(&waiters, with: [:]).sorted { $0.key < $1.key }.map(\.value), with: result)]
    }

    // MARK: Events

    /// Returns the actions for an event, or none if it belongs to an earlier attempt, whose session has been replaced.
    mutating func handle(_ event: Event, of attempt: Int) -> [Action] {
        if case .closed = phase { return [] }
        guard attempt == self.attempt else { return [] }
        failures.openError = nil
        switch event {
        case .opened(let session):
            // The session may already be established, because its events can precede this one.
            if case .opening = phase { phase = .open(session) }
            return resumeWaiters()
        case .openFailed(let error, let isTransient):
            failures.openError = error
            let result: [Action] = isTransient ? [] : [.finishConnect(.failure(error))]
            return [.logOpenFailure(error)] + result + [reopen(after: openDelay)]
        case .connected(let session):
            return isEstablished ? [.endOutage(session), .publish(.connected)] : [.verify(session, attempt: attempt)]
        case .responded(let session):
            phase = .established(session)
            failures = SessionFailures()
            rejectionCount = 0
            lostConnections = 0
            return resumeWaiters() + [.endOutage(session), .publish(.connected), .finishConnect(.success(()))]
        case .disconnected(let session, let hadResponse):
            lostConnections = hadResponse ? 0 : lostConnections + 1
            return [.publish(.suspended)] + limitReconnects(of: session) + [.beginOutage(session)]
        case .expired(let session): return replace(expired: session)
        case .abandoned(let session): return [.closeOnServers(session)] + replace(expired: session)
        case .rejected(let session, let error, let inHandshake):
            return reject(session, with: error, inHandshake: inHandshake)
        }
    }

    /// A session that is still being opened is left to ``SessionFactory/close()``.
    mutating func close() -> [Action] {
        let closing: [Action] = session.map { [.close($0)] } ?? []
        phase = .closed
        return [.finishConnect(.failure(ZooKeeperError(.closed, operation: "connect")))] + resumeWaiters() + closing
    }

    /// If a peer accepts a session and then closes the connection, the transport reconnects up to ten times a second.
    /// The session is kept for as long as ``UnansweredConnections`` allows, because its requests may have been executed.
    private func limitReconnects(of session: Handle) -> [Action] {
        guard lostConnections >= Self.lostConnectionLimit else { return [] }
        guard lostConnections.isMultiple(of: Self.lostConnectionLimit) else { return [.delayReconnect(session)] }
        return [.checkAuthentication(session), .delayReconnect(session)]
    }

    private mutating func replace(expired session: Handle) -> [Action] {
        // If the connections kept failing without a response, back off as after a rejection.
        let delay = lostConnections >= Self.lostConnectionLimit ? nextRejectionDelay() : .zero
        return [.logExpiry(session), .publish(.expired), .publish(.connecting), reopen(after: delay)]
    }

    /// Replaces a session that the servers have rejected.
    ///
    /// - Parameter inHandshake: Whether TLS or SASL has failed.
    private mutating func reject(_ session: Handle, with error: ZooKeeperError, inHandshake: Bool) -> [Action] {
        var actions: [Action] = []
        // A rejection that the next session will meet too can fail the waiting calls. Any other one lets them
        // keep waiting. If the servers had accepted this session before, they may accept the next one too.
        var willRecur = !isEstablished
        // The servers keep a session alive after rejecting its credential, so a second handle closes it. After a failed
        // handshake, that handle would only renew the session and be rejected too.
        if error.code == .authenticationFailed, !inHandshake {
            credentials.forgetAcceptance()
            // A session that never received a response has no znodes, because it sends its credentials first.
            if isEstablished { actions.append(.closeOnServers(session)) }
            // A credential that was presented only by a call of `authenticate` does not affect the next session.
            let wasCredentialRejected = !error.code.requiresAuthentication
            let isAuthenticateInProgress = !credentials.offered.isEmpty
            if wasCredentialRejected, isAuthenticateInProgress { willRecur = false }
        }
        if willRecur { failures.rejection = error } else { failures.causeOfLoss = error }
        let next = reopen(after: nextRejectionDelay())
        actions += [.publish(error.code == .authenticationFailed ? .authenticationFailed : .connecting)]
        return actions + [.logRejection(error)] + resumeWaiters() + [.finishConnect(.failure(error)), next]
    }

    private mutating func reopen(after delay: Duration) -> Action {
        phase = .opening
        attempt += 1
        openDelay = min(max(delay * 2, Self.firstOpenDelay), .seconds(5))
        return .open(attempt: attempt, after: delay)
    }

    private mutating func nextRejectionDelay() -> Duration {
        lostConnections = 0
        rejectionCount += 1
        return .seconds(1 << min(rejectionCount - 1, 3))
    }
}
