import _ZooKeeperMutex
import Logging

/// Manages a client's sessions. It opens the first session, replaces any session that ends, and publishes the client's
/// state.
final class SessionKeeper: Sendable {
    typealias Waiter = (id: UInt64, handler: @Sendable (Result<Session, ZooKeeperError>) -> Void)

    struct Core {
        var servers: ConnectString
        var session: Session?
        /// The credentials that each new session presents before any other request.
        var credentials: [Credential]
        /// The credentials that the servers have accepted individually.
        var accepted: [Credential] = []
        /// The requests that are waiting for a session, by ID. There may be as many as there are lock calls.
        var waiting: [UInt64: Waiter] = [:]
        var lastWaiterID: UInt64 = 0
        /// The session whose first request has received a response.
        var establishedSession: Session?
        /// Set while a session is being opened. Resolves to the session, or to `nil` if that fails.
        var opening: Promise<Session?>?
        /// Like `opening`, but for a second handle that takes over a session to close it on the servers.
        var pendingTakeover: Promise<Session?>?
        /// The credentials that calls of `authenticate` are trying to present; see ``offer(_:)``.
        var offered: [Credential] = []
        /// Why the most recent session could not be opened, or `nil` once a session has been opened.
        var openError: ZooKeeperError?
        /// Why the most recent session was rejected before any request succeeded, or `nil` once a server has responded.
        var rejection: ZooKeeperError?
        /// Why the servers rejected a session that had been established, until the next one is.
        var causeOfLoss: ZooKeeperError?
        /// Whether the next session is waiting for its first address.
        var isResolving = false
        /// Set while the client has no usable connection.
        var outage: Outage?
        /// Whether any session has confirmed that the chroot exists.
        var hasFoundChroot = false
        /// Set while the parent znodes of the chroot are being recreated.
        var chrootParentCreation: Task<RequestFailure?, Never>?
        /// A second session that checks whether the servers are available while the client's own session is
        /// disconnected.
        var probeSession: Session?
        /// The number of consecutive connections that were lost without a response.
        var lostConnections = 0
        /// The number of consecutive sessions that ended without a response.
        var rejectionCount = 0
        /// Sessions that have ended but whose threads may still be running.
        var ending: [Session] = []
        var shutdownStage: ShutdownStage?

        /// Removes and returns the requests that are waiting for a session, in order.
        mutating func takeWaiting() -> [Waiter] {
            defer { waiting = [:] }
            return waiting.values.sorted { $0.id < $1.id }
        }
    }

    let configuration: ZooKeeperClient.Configuration
    /// Creates the transport for each session. If `nil`, sessions connect to real servers.
    let makeTransport: (@Sendable () -> any Transport)?
    let lookups: HostLookups
    let core: PthreadLocked<Core>
    /// Held while addresses are passed to sessions, so that older addresses never overwrite newer ones. Acquire it
    /// before `core` and `failover`.
    let directory: Locked<Directory>
    let failover = Locked(Failover())
    let metrics = ClientMetrics()
    let broadcast: StateBroadcast
    let logOutlet: LogSink
    /// The outcome of the first connection.
    let firstConnectionResult = Promise<Result<Void, ZooKeeperError>>()
    /// Resolves once the client is closed and the last of its threads has ended.
    let finished = Promise<Void>()

    init(
        _ configuration: ZooKeeperClient.Configuration,
        _ servers: ConnectString,
        makeTransport: (@Sendable () -> any Transport)? = nil,
        lookUp: @escaping @Sendable (ConnectString.Server) -> HostResolver.LookupResult = HostResolver.resolve
    ) {
        self.configuration = configuration
        broadcast = StateBroadcast(metrics)
        logOutlet = LogSink(configuration.logger)
        self.makeTransport = makeTransport
        lookups = HostLookups(logger: configuration.logger, resolve: lookUp)
        core = PthreadLocked(Core(servers: servers, credentials: configuration.credentials))
        directory = Locked(Directory(book: AddressBook(servers.servers)))
        metrics?.startSampling(self)
        let pause = Duration.milliseconds(100)
        if !DetachedThread.startNow("zk-open", { self.open(retryAfter: pause) }) {
            handleOpenFailure(.threadShortage, retryAfter: pause)
        }
    }

    var logger: Logger { configuration.logger }
    /// The client's current servers and chroot.
    var servers: ConnectString { core.withLock { $0.servers } }

    // MARK: Sessions

    /// The session that requests are sent on, or `nil` if there is currently none.
    var currentSession: Session? { core.withLock { $0.session } }

    /// Returns the current session. If there is none, waits until `deadline` for the next one.
    func session(_ operation: String, until deadline: ContinuousClock.Instant) async throws(ZooKeeperError) -> Session {
        if let session = currentSession { return session }
        let next = Promise<Result<Session, ZooKeeperError>>()
        let id = whenSession { next.resolve($0) }
        let timer = TimerThread.shared.schedule(at: deadline) { [self] in
            let detail = explaining("no session opened in time")
            var error = ZooKeeperError(.requestTimedOut, operation: operation, detail: detail)
            error.causeOfTimeout = obstacle?.code
            next.resolve(.failure(error))
        }
        defer {
            TimerThread.shared.cancel(timer)
            if let id { stopWaiting(id) }
        }
        guard let result = await next.valueUnlessCancelled() else {
            throw ZooKeeperError(.cancelled, operation: operation)
        }
        do {
            return try result.get()
        } catch {
            var error = error
            error.operation = operation
            throw error
        }
    }

    /// Calls `handler` with the current session, or with the next one as soon as it is open. If the servers are
    /// rejecting new sessions because of a setting, calls it with that error instead.
    ///
    /// - Returns: An ID for ``stopWaiting(_:)``, or `nil` if `handler` has already been called.
    @discardableResult
    func whenSession(_ handler: @escaping @Sendable (Result<Session, ZooKeeperError>) -> Void) -> UInt64? {
        let (now, id) = core.withLock { core -> (Result<Session, ZooKeeperError>?, UInt64?) in
            if let session = core.session { return (.success(session), nil) }
            if broadcast.state == .closed { return (.failure(ZooKeeperError(.closed, operation: "connect")), nil) }
            if let error = core.permanentRejection { return (.failure(error), nil) }
            core.lastWaiterID += 1
            core.waiting[core.lastWaiterID] = (core.lastWaiterID, handler)
            return (nil, core.lastWaiterID)
        }
        if let now { handler(now) }
        return id
    }

    /// Removes the handler with this ID if it is still waiting.
    func stopWaiting(_ id: UInt64) {
        // Release the handler outside the lock, because it may be the last owner of an object with a deinit.
        let waiter = core.withLock { $0.waiting.removeValue(forKey: id) }
        _ = waiter
    }

    /// Records a credential that `session` accepted, so that all later sessions present it.
    ///
    /// Fails if the session has ended, because the next session may already be open and the credential must still be
    /// sent on it.
    func remember(_ credential: Credential, acceptedIn session: Session) -> Result<Void, RequestFailure> {
        core.withLock { core in
            if case .ended(let code) = session.connectionStatus {
                return .failure(RequestFailure(code, wasNeverSent: true))
            }
            if !core.credentials.contains(credential) { core.credentials.append(credential) }
            if !core.accepted.contains(credential) { core.accepted.append(credential) }
            return .success(())
        }
    }

    /// Makes `session` the current session and passes it to the waiting requests. It may already have reported events,
    /// or even have ended.
    func adopt(_ session: Session) {
        let waiting = core.withLock { core -> [Waiter]? in
            guard broadcast.state != .closed else { return nil }
            if case .ended = session.connectionStatus { return nil }
            core.session = session
            return core.takeWaiting()
        }
        if let waiting {
            for (_, handler) in waiting { handler(.success(session)) }
        } else if broadcast.state == .closed {
            session.end(.closed)
        }
    }

    func sessionChanged(_ session: Session, _ event: Session.Event) {
        if case .shuttingDown = event { return }
        if event != .suspended { closeProbe() }
        switch event {
        case .connected(let epoch):
            if epoch == 1, let warning = configuration.warning(forNegotiatedTimeout: session.timeout) {
                logger.report(
                    .warning, "\(warning)",
                    metadata: [
                        "zookeeper.timeout.asked": "\(configuration.sessionTimeout)",
                        "zookeeper.timeout.agreed": "\(session.timeout)",
                    ])
            }
            let isEstablished = core.withLock { $0.establishedSession === session }
            isEstablished ? advance(to: .connected, session) : verifySession(session, epoch: epoch)
            readMembers(in: session)
        case .suspended:
            advance(to: .suspended, session)
            beginOutage()
            handleLostConnection(session)
            refreshAddresses()
            scheduleProbe(session, epoch: session.epoch)
        case .shuttingDown: break
        case .ended(let code): handleSessionEnd(session, code)
        }
    }

    /// Publishes a state if it belongs to the client's current session.
    func advance(to state: SessionState, _ session: Session) {
        let isCurrent = core.withLock { core in
            // A session may report events before it is adopted.
            core.session === session || core.session == nil
        }
        guard isCurrent else { return }
        if state == .connected { endOutage(session) }
        broadcast.publish(state)
    }
}
