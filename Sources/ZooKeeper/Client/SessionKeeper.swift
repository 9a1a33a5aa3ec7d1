import Locking
import Logging

/// The provider of a client's sessions: it opens the first, replaces one that has ended, and reports the client's
/// state.
final class SessionKeeper: Sendable {
    typealias Waiter = (place: UInt64, handler: @Sendable (Result<Session, ZooKeeperError>) -> Void)

    struct Core {
        var servers: ConnectString
        var session: Session?
        /// The credentials that each new session presents before anything else.
        var credentials: [Credential]
        /// Those that the servers have accepted one by one.
        var accepted: [Credential] = []
        /// The requests that wait for a session, in order.
        var waiting: [Waiter] = []
        var places: UInt64 = 0
        /// The session in which a server has answered the first request.
        var answered: Session?
        /// Set while a session is being opened. Resolves to the session, or to `nil` if that fails.
        var opening: Promise<Session?>?
        /// Like `opening`, for a second handle that ends a session at the servers.
        var farewell: Promise<Session?>?
        /// The credentials that calls of `authenticate` are trying to present; see ``offer(_:)``.
        var offered: [Credential] = []
        /// The reason why the latest session could not be opened; `nil` once one has been.
        var obstacle: ZooKeeperError?
        /// The reason why the latest session was rejected before a server responded in it; `nil` after a response.
        var rejection: ZooKeeperError?
        /// Whether the next session is waiting for its first address.
        var isResolving = false
        /// Whether a timer will retry the names that have no address.
        var retriesNames = false
        /// Set while the client has no usable connection.
        var outage: Outage?
        /// Whether a server has shown the root of the client in any session.
        var hasWorked = false
        /// Set while what is above the root is created anew.
        var makingParentsOfRoot: Task<RequestFailure?, Never>?
        /// A session that looks for servers while the client's own session has none.
        var scout: Session?
        /// The number of connections in a row that were lost without an answer.
        var lostConnections = 0
        /// The number of sessions in a row that ended before a server answered in one.
        var refusals = 0
        /// Sessions that have ended but whose threads may still run.
        var ending: [Session] = []
        var shutdownStage: ShutdownStage?
    }

    let configuration: ZooKeeperClient.Configuration
    /// Makes the transport of each session; `nil` for the C client.
    let makeTransport: (@Sendable () -> any Transport)?
    let lookups: HostLookups
    let core: Locked<Core>
    /// Held while sessions are given addresses, so that older ones never follow newer ones. It is taken before `core`,
    /// which the timer thread needs and which therefore must not wait for the C client.
    let updates = Locked(Updates())
    let metrics = ClientMetrics()
    let broadcast: StateBroadcast
    let logOutlet: LogOutlet
    /// The outcome of the first connection.
    let first = Promise<Result<Void, ZooKeeperError>>()
    /// Resolves once the client is closed and the last of its threads has ended.
    let finished = Promise<Void>()

    init(
        _ configuration: ZooKeeperClient.Configuration,
        _ servers: ConnectString,
        makeTransport: (@Sendable () -> any Transport)? = nil,
        lookUp: @escaping @Sendable (ConnectString.Server) -> HostResolver.Answer = HostResolver.resolve
    ) {
        self.configuration = configuration
        broadcast = StateBroadcast(metrics)
        logOutlet = LogOutlet(configuration.logger)
        self.makeTransport = makeTransport
        lookups = HostLookups(logger: configuration.logger, resolve: lookUp)
        core = Locked(Core(servers: servers, credentials: configuration.credentials))
        let pause = Duration.milliseconds(100)
        if !DetachedThread.startNow("zk-open", { self.open(retryAfter: pause) }) {
            cannotOpen(.threadShortage, retryAfter: pause)
        }
    }

    var logger: Logger { configuration.logger }
    /// The members of the ensemble that the client connects to, and the root of the client.
    var servers: ConnectString { core.withLock { $0.servers } }

    // MARK: Sessions

    /// The session that requests are sent in, or `nil` if there is none at the moment.
    var currentSession: Session? { core.withLock { $0.session } }

    /// Returns the current session. Between two sessions, waits for the next one until `deadline`.
    func session(_ operation: String, until deadline: ContinuousClock.Instant) async throws(ZooKeeperError) -> Session {
        if let session = currentSession { return session }
        let next = Promise<Result<Session, ZooKeeperError>>()
        let place = whenSession { next.resolve($0) }
        let timer = TimerThread.shared.schedule(at: deadline) { [self] in
            let detail = explaining("no session opened in time")
            next.resolve(.failure(ZooKeeperError(.requestTimedOut, operation: operation, detail: detail)))
        }
        defer {
            TimerThread.shared.cancel(timer)
            if let place { stopWaiting(place) }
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

    /// Calls `handler` with the current session, or with the next one as soon as it is open. While the servers reject
    /// new sessions because of a setting, calls it with that error.
    ///
    /// - Returns: the place in the line of waiting requests, or `nil` if `handler` has been called.
    @discardableResult
    func whenSession(_ handler: @escaping @Sendable (Result<Session, ZooKeeperError>) -> Void) -> UInt64? {
        let (now, place) = core.withLock { core -> (Result<Session, ZooKeeperError>?, UInt64?) in
            if let session = core.session { return (.success(session), nil) }
            if broadcast.state == .closed { return (.failure(ZooKeeperError(.closed, operation: "connect")), nil) }
            if let error = core.lastingRejection { return (.failure(error), nil) }
            core.places += 1
            core.waiting.append((core.places, handler))
            return (nil, core.places)
        }
        if let now { handler(now) }
        return place
    }

    /// Drops the handler that waits at this place, if it still does.
    func stopWaiting(_ place: UInt64) {
        // Released outside the lock, since the handler may be the last owner of something.
        let waiter = core.withLock { core in
            core.waiting.firstIndex { $0.place == place }.map { core.waiting.remove(at: $0) }
        }
        _ = waiter
    }

    /// Adds a credential that was accepted in `session` for all later sessions.
    ///
    /// Fails if the session has ended. The next one may be open already, so the credential has yet to be sent there.
    func remember(_ credential: Credential, acceptedIn session: Session) -> Result<Void, RequestFailure> {
        core.withLock { core in
            if case .ended(let code) = session.link { return .failure(RequestFailure(code, wasNeverSent: true)) }
            if !core.credentials.contains(credential) { core.credentials.append(credential) }
            if !core.accepted.contains(credential) { core.accepted.append(credential) }
            return .success(())
        }
    }

    /// Makes `session` the current one, and passes it to the requests that wait. It may have reported events already,
    /// or may even have ended.
    func adopt(_ session: Session) {
        let waiting = core.withLock { core -> [Waiter]? in
            guard broadcast.state != .closed else { return nil }
            if case .ended = session.link { return nil }
            core.session = session
            defer { core.waiting = [] }
            return core.waiting
        }
        if let waiting {
            for (_, handler) in waiting { handler(.success(session)) }
        } else if broadcast.state == .closed {
            session.end(.closed)
        }
    }

    func sessionChanged(_ session: Session, _ event: Session.Event) {
        if case .shuttingDown = event { return }
        if event != .suspended { recallScout() }
        switch event {
        case .connected(let epoch):
            if epoch == 1, let warning = configuration.warning(aboutAgreedTimeout: session.timeout) {
                logger.report(
                    .warning, "\(warning)",
                    metadata: [
                        "zookeeper.timeout.asked": "\(configuration.sessionTimeout)",
                        "zookeeper.timeout.agreed": "\(session.timeout)",
                    ])
            }
            let hasAnswered = core.withLock { $0.answered === session }
            hasAnswered ? advance(to: .connected, session) : probe(session, epoch: epoch)
        case .suspended:
            session.carrier.bridge?.useSpareHosts()
            advance(to: .suspended, session)
            beginOutage()
            lostConnection(session)
            lookAgain(session, epoch: session.epoch)
            doubt(session, epoch: session.epoch)
        case .shuttingDown: break
        case .ended(let code): ended(session, code)
        }
    }

    /// Publishes a state if it belongs to the client's current session.
    func advance(to state: SessionState, _ session: Session) {
        let counts = core.withLock { core in
            // A session may report events before it is adopted.
            core.session === session || core.session == nil
        }
        guard counts else { return }
        if state == .connected { endOutage(session) }
        broadcast.publish(state)
    }
}
