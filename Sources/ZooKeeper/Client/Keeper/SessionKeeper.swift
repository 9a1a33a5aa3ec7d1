import Logging
import _ZooKeeperMutex

/// Drives a client's ``SessionLifecycle``: it opens sessions, reports their events to the machine, and passes each action
/// to the part of the client that performs it.
final class SessionKeeper: Sendable {
    typealias Handler = @Sendable (Result<Session, ZooKeeperError>) -> Void
    private typealias Lifecycle = SessionLifecycle<Session, Handler>

    private final class Status: ClientStatus {
        let configuration: ZooKeeperClient.Configuration
        let broadcast: StateBroadcast
        let lifecycle: PthreadLocked<Lifecycle>

        init(_ configuration: ZooKeeperClient.Configuration, _ metrics: ClientMetrics?) {
            self.configuration = configuration
            broadcast = StateBroadcast(metrics)
            lifecycle = PthreadLocked(Lifecycle(credentials: configuration.credentials))
        }

        var state: SessionState { broadcast.state }
        var currentSession: Session? { lifecycle.withLock { $0.session } }
        var credentials: [Credential] { lifecycle.withLock { $0.credentials.permanent } }
        var failures: SessionFailures { lifecycle.withLock { $0.failures } }
    }

    let metrics = ClientMetrics()
    let bodyCancellations: BodyCancellations = BodyCancellations()
    let leaseDemand: LeaseDemand = LeaseDemand()
    let directory: ServerDirectory
    let factory: SessionFactory
    let chroot: ChrootRepair
    let outages: OutageReporter
    let failover: EarlyFailover
    /// Resolves once the client is closed and the last of its threads has ended.
    let finished = Promise<Void>()
    private let rejectionCheck: RejectionCheck
    private let status: Status
    private let sessionFile: SessionFileKeeper?
    /// The clock of the previous session, which the next one continues.
    private let earlierSilence = PthreadLocked(SilenceClock(connectingAt: .now))
    private let connectResult = Promise<Result<Void, ZooKeeperError>>()

    init(
        _ configuration: ZooKeeperClient.Configuration, _ servers: ConnectString,
        environment: ClientEnvironment = ClientEnvironment()
    ) {
        let log = LogSink(configuration.logger)
        status = Status(configuration, metrics)
        directory = ServerDirectory(status, servers, resolve: environment.resolve)
        factory = SessionFactory(status, directory, environment: environment, log: log)
        chroot = ChrootRepair(status, directory, createRoot: environment.createRoot)
        outages = OutageReporter(status, directory, chroot, connectResult: connectResult, log: log, metrics: metrics)
        failover = EarlyFailover(status, directory, factory)
        rejectionCheck = RejectionCheck(directory, factory)
        sessionFile =
            environment.isInMemory
            ? nil : configuration.sessionFile.map { SessionFileKeeper($0, logger: configuration.logger) }
        sessionFile?.start(for: self)
        metrics?.startSampling(self)
        if !DetachedThread.startNow("zk-open", { self.open(attempt: 0) }) {
            post(.openFailed(.threadShortage, isTransient: false), of: 0)
        }
    }

    var configuration: ZooKeeperClient.Configuration { status.configuration }
    var broadcast: StateBroadcast { status.broadcast }
    /// The session that requests are sent on, or `nil` if there is currently none.
    var currentSession: Session? { status.currentSession }
    var silenceClock: SilenceClock { currentSession?.silenceClock ?? earlierSilence.withLock { $0 } }
    var waiterCount: Int { status.lifecycle.withLock { $0.waiterCount } }

    // MARK: Calls of the client

    /// Waits until a server has responded to the first request, for at most the configured `connectTimeout`.
    func firstConnection() async throws(ZooKeeperError) {
        let timer = TimerThread.shared.schedule(at: .now + configuration.connectTimeout) { [self] in
            connectResult.resolve(.failure(outages.connectTimeoutError))
        }
        defer { TimerThread.shared.cancel(timer) }
        guard let result = await connectResult.valueUnlessCancelled() else {
            throw ZooKeeperError(.cancelled, operation: "connect")
        }
        try result.get()
    }

    /// Returns the current session. If there is none, waits until `deadline` for the next one.
    func session(_ operation: String, until deadline: ContinuousClock.Instant) async throws(ZooKeeperError) -> Session {
        if let session = currentSession { return session }
        let next = Promise<Result<Session, ZooKeeperError>>()
        let id = whenSession { next.resolve($0) }
        let timer = TimerThread.shared.schedule(at: deadline) { [self] in
            let detail = outages.explaining("no session opened in time")
            var error = ZooKeeperError(.requestTimedOut, operation: operation, detail: detail)
            error.causeOfTimeout = outages.obstacle?.code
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
    func whenSession(_ handler: @escaping Handler) -> UInt64? {
        let (result, id) = status.lifecycle.withLock { lifecycle -> (Result<Session, ZooKeeperError>?, UInt64?) in
            if let result = lifecycle.immediateResult { return (result, nil) }
            return (nil, lifecycle.addWaiter(handler))
        }
        if let result { handler(result) }
        return id
    }

    /// Removes the handler with this ID if it is still waiting.
    func stopWaiting(_ id: UInt64) {
        // Release the handler outside the lock, because it may be the last owner of an object with a deinit.
        let waiter = status.lifecycle.withLock { $0.removeWaiter(id) }
        _ = waiter
    }

    /// Runs `body` with the client's credentials. No new session reads them in the meantime.
    func withCredentials<Value: Sendable>(_ body: (inout ClientCredentials) -> Value) -> Value {
        status.lifecycle.withLock { body(&$0.credentials) }
    }

    /// Starts closing the client. ``finished`` resolves later, once its sessions and background work have ended.
    func close() {
        let isFirstClose = broadcast.publish(.closed)
        guard isFirstClose else { return }
        let chrootCreation = chroot.cancel()
        for action in status.lifecycle.withLock({ $0.close() }) { perform(action) }
        Task { [factory, finished, sessionFile] in
            await factory.close()
            await sessionFile?.stop()
            _ = await chrootCreation?.value
            finished.resolve(())
        }
    }

    // MARK: Events

    /// Opens a session. This method blocks, so call it on a dedicated thread.
    private func open(attempt: Int) {
        guard !status.isClosed else { return }
        outages.begin()
        var isTransient = false
        do throws(ZooKeeperError) {
            // A session may grant locks only if the threads that stop its holders are running.
            guard TimerThread.startIfPossible(), SpareThreads.startIfPossible() else { throw .threadShortage }
            // Fail before resolving any names, so that a DNS error cannot hide the real cause.
            try factory.checkTransport()
            let (servers, targets) = try directory.resolveForNewSession(isFailureTransient: &isTransient)
            let session = try factory.open(to: targets) { transport throws(ZooKeeperError) in
                try Session(
                    over: transport, chroot: servers.chroot, timeout: configuration.sessionTimeout,
                    credentials: status.lifecycle.withLock { $0.credentialsForNewSession },
                    creatorSize: CreatorSize(tls: configuration.tls, sasl: configuration.sasl),
                    hasPredecessor: attempt > 0,
                    lease: configuration.leaseSettings, leaseDemand: leaseDemand, silence: silenceClock,
                    ephemeralLimit: configuration.maximumEphemeralBytes,
                    logger: status.logger, metrics: metrics,
                    mayCreateChroot: { [weak chroot] in chroot?.mayCreate ?? false },
                    createChrootParents: { [weak chroot] in
                        guard let chroot else { return .chrootMissing }
                        return await chroot.createParents(by: $0)
                    },
                    onRenewal: { [weak failover] in failover?.checkForStall() },
                    onIdentity: { [sessionFile, handler = configuration.onNewSession] in
                        sessionFile?.record($0)
                        handler?($0)
                    },
                    observer: { [weak self] session, event in self?.sessionChanged(session, event, attempt: attempt) })
            }
            // Do not report a session that has already ended, because the waiting calls must get the next one. The
            // lifecycle may not have received the event for that end yet.
            if case .ended = session.connectionStatus { return }
            post(.opened(session), of: attempt)
            directory.applyMissedUpdate(to: session, openedWith: servers)
            directory.refreshAddresses()
        } catch {
            if !status.isClosed { post(.openFailed(error, isTransient: isTransient), of: attempt) }
        }
    }

    private func checkNegotiatedTimeout(_ timeout: Duration) {
        let asked = configuration.sessionTimeout
        // The upper limit of an in-memory ensemble is no reason to change the real servers.
        let agreed = factory.isInMemory ? max(timeout, asked) : timeout
        if let warning = configuration.warning(forNegotiatedTimeout: agreed) {
            status.logger.report(
                .warning, "\(warning)",
                metadata: ["zookeeper.timeout.asked": "\(asked)", "zookeeper.timeout.agreed": "\(agreed)"])
        }
        if let note = configuration.note(onLoweredTimeout: agreed) {
            let isLessThanHalf = agreed * 2 < asked
            status.logger.report(isLessThanHalf ? .warning : .notice, "\(note)")
        }
    }

    /// Passes an event of the session of `attempt` to the lifecycle, and to the other parts that depend on it.
    private func sessionChanged(_ session: Session, _ event: Session.Event, attempt: Int) {
        if case .shuttingDown = event { return }
        // The temporary session checks whether the servers reject a disconnected session permanently, so stop it when the session
        // connects or ends.
        if event != .suspended { rejectionCheck.stop() }
        if case .ended = event {
            // The next session continues to measure how long the servers have been silent.
            let clock = session.silenceClock
            earlierSilence.withLock { $0 = clock }
        }
        // The chroot may have been created after the session's first check. `validUntil` is `nil` before the first
        // successful write, and no write succeeds without the chroot.
        let hasWritten = session.validUntil != nil
        if hasWritten { chroot.recordFound() }
        switch event {
        case .connected(let epoch):
            let isFirstConnection = epoch == 1
            if isFirstConnection { checkNegotiatedTimeout(session.timeout) }
            bodyCancellations.setStopMargin(session.stopMargin)
            post(.connected(session), of: attempt)
            directory.readMembers(in: session)
        case .suspended: post(.disconnected(session, hadResponse: session.hasReceivedResponse), of: attempt)
        case .shuttingDown, .ended(.closed): break
        case .ended(.sessionExpired):
            post(session.core.withLock(\.isAbandoned) ? .abandoned(session) : .expired(session), of: attempt)
        case .ended(let code):
            let handshakeError = session.rejection(with: code)
            let error = handshakeError ?? outages.error(forRejectionOf: session, with: code)
            post(.rejected(session, error, inHandshake: handshakeError != nil), of: attempt)
        }
    }

    private func post(_ event: Lifecycle.Event, of attempt: Int) {
        for action in status.lifecycle.withLock({ $0.handle(event, of: attempt) }) { perform(action) }
    }

    // MARK: Actions

    private func perform(_ action: Lifecycle.Action) {
        switch action {
        case .open(let attempt, after: .zero): DetachedThread.start("zk-open") { self.open(attempt: attempt) }
        case .open(let attempt, let delay):
            TimerThread.shared.schedule(at: .now + delay) { [weak self] in
                self?.perform(.open(attempt: attempt, after: .zero))
            }
        case .verify(let session, let attempt): verify(session, attempt: attempt)
        case .resume(let handlers, let result): for handler in handlers { handler(result) }
        case .publish(let state): broadcast.publish(state)
        case .finishConnect(let result): connectResult.resolve(result)
        case .beginOutage(let session):
            outages.begin()
            directory.refreshAddresses()
            rejectionCheck.schedule(for: session, epoch: session.epoch)
        case .endOutage(let session): outages.end(session)
        case .delayReconnect(let session):
            // The connections keep failing without a response, and the transport would retry up to ten times a second.
            guard let transport = session.transport.network else { return }
            transport.suspendConnection()
            let delay = min(session.timeout / 6, .seconds(1))
            TimerThread.shared.schedule(at: .now + delay) { transport.resumeConnection() }
        case .checkAuthentication(let session): rejectionCheck.checkAuthentication(of: session)
        case .logExpiry(let session):
            status.logger.report(
                .warning, "session expired; opening a new one",
                metadata: ["zookeeper.session": .string(session.id.hexadecimal)])
        case .logRejection(let error): outages.logOpenFailure(error, level: .warning)
        case .logOpenFailure(let error): outages.logOpenFailure(error, level: .error)
        case .closeOnServers(let session): factory.closeOnServers(session)
        case .close(let session):
            session.delegate?.sessionWillClose()
            session.end(.closed)
        }
    }

    /// Checks whether the chroot exists. Any response establishes the session, even if the chroot is missing, although
    /// ``ZooKeeperClient/connect(_:)`` fails in that case.
    private func verify(_ session: Session, attempt: Int) {
        let epoch = session.epoch
        // An unresponsive connection is closed within the session timeout, so use that as the deadline instead of the
        // configured request timeout.
        session.submit(.exists(.root, watch: nil), deadline: .firm(after: session.timeout)) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success: chroot.recordFound()
            case .failure(let failure) where failure.code == .notAuthorized:
                // Servers since 3.7.3, 3.8.4 and 3.9.2 return this error if the chroot exists but the client lacks
                // permission to read it.
                chroot.recordFound()
            case .failure(let failure) where failure.code == .noNode:
                connectResult.resolve(.failure(chroot.handleMissing(in: session)))
            case .failure:
                // If the connection was lost, the next one is verified when it opens. Otherwise the server was too
                // busy, so retry.
                TimerThread.shared.schedule(at: .now + .seconds(1)) { [weak self, reference = session.reference] in
                    guard let session = reference.session, session.isConnected(epoch: epoch) else { return }
                    self?.verify(session, attempt: attempt)
                }
                return
            }
            post(.responded(session), of: attempt)
        }
    }
}
