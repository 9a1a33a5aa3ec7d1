package import Logging
import Synchronization
import _ZooKeeperMutex

/// One ZooKeeper session, with its pending requests, its watches and its connection state.
///
/// A session ends exactly once: when it expires, when a server rejects its credentials, when its connections keep
/// failing without a response, or when ``end(_:)`` is called. Its ephemeral znodes and watches end with it. Code that
/// depends on them must therefore keep a reference to the session rather than to the client, which continues with a new
/// session.
package final class Session: Sendable {
    package enum Event: Hashable, Sendable {
        /// The session has connected. `epoch` is the number of connections so far, including this one.
        case connected(epoch: UInt64)
        case suspended
        /// The client's shutdown has reached a new stage.
        case shuttingDown(ShutdownStage)
        case ended(ZooKeeperError.Code)
    }

    package enum ConnectionStatus: Hashable, Sendable {
        case connecting, connected, suspended
        case ended(ZooKeeperError.Code)
    }

    package struct ObserverID: Hashable, Sendable { let key: UInt64 }

    // The closure is wrapped in a struct because Swift adds a reabstraction thunk to a bare closure that is stored in a
    // generic container. That cost matters, since every contender has an observer.
    struct Observer {
        let notify: @Sendable (Event) -> Void
        /// Whether a shutdown waits until the observer is removed.
        let delaysShutdown: Bool
    }

    typealias Unsent = (id: RequestID, request: Request, owner: (any RequestOwner)?)

    struct Core {
        var requests = RequestTable()
        var parked = ParkedRequests()
        /// The readiness checks that have passed the parked requests, and are still in flight.
        var passingCheckCount: Int = 0
        var watches: WatchTable
        var watchRemovalsInFlight: Int = 0
        var connectionStatus = ConnectionStatus.connecting
        var epoch: UInt64 = 0
        /// The number of times a server has accepted the session. Unlike `epoch`, this is incremented immediately after
        /// the handshake, so it includes connections that are lost before the parked requests have been sent.
        var handshakes: UInt64 = 0
        var id: Int64 = 0
        var timeout: Duration
        var server: String?
        var observers = SlotArray<Observer>()
        var shutdownDelayCount = 0
        var sweep: (id: TimerThread.ID, due: Uptime)?
        /// What the transport knows of ``RequestTable/mayFillWindow``.
        var mayFillWindow = false
        var lease: LeaseRenewal
        var silence: SilenceClock
        var unanswered: UnansweredConnections = UnansweredConnections()
        /// Whether the client has ended the session because of ``unanswered``. It is then still alive on the servers.
        var isAbandoned: Bool = false
        var freshness: Freshness
        var shutdown: Shutdown?
        var ephemerals: EphemeralLedger
        var audit = AuditState()
        var delegate: (any SessionDelegate)?
        /// The time from the submission of the most recently completed write until its response, including the time
        /// for which it was parked. A heartbeat that has passed parked requests does not count.
        var writeLatency: Duration?
        /// See ``Session/isKnownUsable(_:)``.
        var usableACLs: [[ACL]] = []
        /// The most recent temporary rejection by a server.
        var lastBusyResponse: (code: ZooKeeperError.Code, time: Uptime)?
    }

    let core: PthreadLocked<Core>
    let transport: any Transport
    package let logger: Logger
    let metrics: ClientMetrics?
    /// A possible reason why the servers deny access. They do not verify a digest password until then.
    let passwordFlaw: PasswordFlaw?
    let creatorSize: Locked<CreatorSize>
    /// Whether a missing chroot is created like any other missing parent.
    let mayCreateChroot: @Sendable () -> Bool
    /// Creates the parent znodes of the chroot before a deadline, and returns the failure, if any. This property is
    /// `nil` if the session's owner does not create them.
    let createChrootParents: (@Sendable (ContinuousClock.Instant) async -> RequestFailure?)?
    let leaseDemand: LeaseDemand
    /// Called on the timer thread after each renewal request, so that the session's owner can follow its ``silence``.
    let onRenewal: (@Sendable () -> Void)?
    /// Called after the first handshake, before the session sends any request.
    let onIdentity: (@Sendable (SessionRecord) -> Void)?
    /// The number of bytes that the chroot adds to each path.
    let prefixLength: Int
    /// The limit on the total size of the session's ephemeral paths.
    let ephemeralLimit: Int
    /// Opens when, after the session has ended, the transport reports that a connection was established or rejected.
    let lateConnectionEvent = Latch()
    let reference = SessionReference()
    let anchors: Locked<ACLAnchors> = Locked(ACLAnchors())
    let syncs: SharedSyncs = SharedSyncs()
    let retiredContainers: Locked<RetiredContainers> = Locked(RetiredContainers())
    /// Resolved when the transport is closed.
    let closed = Promise<Void>()

    /// Creates a session and starts connecting. `observer` receives every event, including the first.
    ///
    /// - Parameter hasPredecessor: Whether the client may have read through an earlier session.
    /// - Throws: The transport's error if it cannot be opened, for example because the process cannot start another
    ///   thread.
    init(
        over transport: any Transport,
        chroot: NodePath = .root,
        timeout: Duration,
        credentials: [Credential] = [],
        creatorSize: CreatorSize = CreatorSize(),
        hasPredecessor: Bool = false,
        lease: LeaseSettings = LeaseSettings(),
        leaseDemand: LeaseDemand = LeaseDemand(),
        silence: SilenceClock = SilenceClock(connectingAt: .now),
        ephemeralLimit: Int = defaultEphemeralLimit,
        logger: Logger,
        metrics: ClientMetrics? = nil,
        mayCreateChroot: @escaping @Sendable () -> Bool = { true },
        createChrootParents: (@Sendable (ContinuousClock.Instant) async -> RequestFailure?)? = nil,
        onRenewal: (@Sendable () -> Void)? = nil,
        onIdentity: (@Sendable (SessionRecord) -> Void)? = nil,
        observer: @escaping @Sendable (Session, Event) -> Void
    ) throws(ZooKeeperError) {
        self.transport = transport
        self.logger = logger
        self.metrics = metrics
        passwordFlaw = credentials.compactMap(\.passwordFlaw).first
        self.creatorSize = Locked(creatorSize)
        self.mayCreateChroot = mayCreateChroot
        self.createChrootParents = createChrootParents
        self.leaseDemand = leaseDemand
        self.onRenewal = onRenewal
        self.onIdentity = onIdentity
        self.ephemeralLimit = ephemeralLimit
        prefixLength = chroot == .root ? 0 : chroot.string.utf8.count
        core = PthreadLocked(
            Core(
                watches: WatchTable(prefixLength: prefixLength), timeout: timeout,
                lease: LeaseRenewal(lease, timeout: timeout), silence: silence,
                freshness: hasPredecessor ? .unconfirmed : .current,
                ephemerals: EphemeralLedger(prefixLength: prefixLength)))
        reference.session = self
        _ = observe { [reference] event in
            if let session = reference.session { observer(session, event) }
        }
        recordHandshake(startedAt: .now)
        // Parked requests are sent in order, so the credentials precede every other request. There is no need to wait
        // for the responses, because a rejected credential ends the session. The credentials have no deadline because
        // they are submitted only once and must be sent however long the first connection takes.
        for credential in credentials {
            recordLogin(credential)
            submit(.authenticate(credential), deadline: .firm(after: .unlimited)) { _ in }
        }
        do {
            try transport.open(timeout: timeout, for: self)
        } catch {
            transport.close()
            reference.session = nil
            closed.resolve(())
            throw error
        }
    }

    // MARK: Properties

    package var connectionStatus: ConnectionStatus { core.withLock { $0.connectionStatus } }
    /// The number of connections so far, which is also the number of the current one.
    package var epoch: UInt64 { core.withLock { $0.epoch } }
    /// The session ID that the servers assigned, or 0 before the first connection.
    package var id: Int64 { core.withLock { $0.id } }
    /// The session timeout: the requested value before the first connection, and the negotiated value afterwards.
    package var timeout: Duration { core.withLock { $0.timeout } }

    var silenceClock: SilenceClock { core.withLock { $0.silence } }
    package var hasRecentOutage: Bool { silenceClock.showsRecentOutage(at: .now) }

    /// Whether a server has responded on the current connection or, while disconnected, on the most recent one.
    var hasReceivedResponse: Bool { core.withLock { !$0.lease.clock.activities.isEmpty } }

    /// The server that the session is connected to, as a numeric address and a port, or `nil` while there is no
    /// connection.
    var server: String? { core.withLock { $0.server } }

    // MARK: Observers

    /// Registers `observer` for all subsequent events.
    ///
    /// Events are delivered on the event loop's thread, in order with responses and watch events. Shutdown events are
    /// the exception: they are delivered on another thread, and a new observer receives one immediately if a shutdown
    /// has already begun.
    ///
    /// - Parameter delaysShutdown: Whether a shutdown waits until the observer is removed.
    /// - Returns: The observer's ID, and the connection status at the time of registration. The first event that the
    ///   observer receives is a change from that status.
    package func observe(
        delaysShutdown: Bool = false, _ observer: @escaping @Sendable (Event) -> Void
    ) -> (ObserverID, ConnectionStatus) {
        let (id, status, stage) = core.withLock { core in
            let key = core.observers.insert(Observer(notify: observer, delaysShutdown: delaysShutdown))
            if delaysShutdown { core.shutdownDelayCount += 1 }
            return (ObserverID(key: key), core.connectionStatus, core.shutdown?.stage)
        }
        if let stage { observer(.shuttingDown(stage)) }
        return (id, status)
    }

    package func removeObserver(_ id: ObserverID) {
        let (observer, shutdown) = core.withLock { core in
            let observer = core.observers.remove(id.key)
            if observer?.delaysShutdown == true { core.shutdownDelayCount -= 1 }
            return (observer, core.shutdownDelayCount == 0 ? core.shutdown : nil)
        }
        shutdown?.finished.resolve(())
        _ = observer
    }

    /// Waits until the connection ends or `deadline` passes. Returns immediately if the session is not connected.
    func waitForDisconnect(until deadline: ContinuousClock.Instant) async {
        let finished = Promise<Void>()
        let (observer, status) = observe { event in
            switch event {
            case .connected, .shuttingDown: break
            case .suspended, .ended: finished.resolve(())
            }
        }
        if status == .connected { await finished.value(until: deadline, isCancellable: false) }
        removeObserver(observer)
    }

    func notify(_ event: Event) {
        let observers = core.withLock { core in
            var observers: [Observer] = []
            core.observers.forEach { observers.append($1) }
            return observers
        }
        for observer in observers { observer.notify(event) }
    }

    // MARK: Ending the session

    /// Ends the session on the client side. Every pending request and watch fails exactly once with `code` before this
    /// method returns. The transport is closed on a separate thread, which takes up to 6.5 s; await ``closed`` to
    /// wait for it.
    ///
    /// The servers delete the ephemeral znodes immediately only if they receive the close request, and a lost
    /// connection is often restored quickly. If the session is closed while disconnected, it therefore waits up to one
    /// second for a new connection before it closes the transport.
    package func end(_ code: ZooKeeperError.Code) {
        _ = end(code) { _ in true }
    }

    /// Atomically checks `condition` and, if it is true, ends the session. Returns whether this call ended the session.
    func end(_ code: ZooKeeperError.Code, if condition: @Sendable (Core) -> Bool) -> Bool {
        let ended = core.withLock {
            core -> (requests: [RequestTable.Entry], watches: [WatchTable.Handler], previousStatus: ConnectionStatus)?
            in
            if case .ended = core.connectionStatus { return nil }
            guard condition(core) else { return nil }
            let previousStatus = exchange(&core.connectionStatus, with: .ended(code))
            // The next session inherits this clock, which must count the servers as silent until that session connects.
            core.silence.expectResponse(at: .now)
            if let sweep = core.sweep { TimerThread.shared.cancel(sweep.id) }
            core.sweep = nil
            if let timer = core.lease.timer { TimerThread.shared.cancel(timer.id) }
            core.lease.timer = nil
            core.parked = ParkedRequests()
            return (core.requests.removeAll(), core.watches.removeAll(), previousStatus)
        }
        guard let ended else { return false }
        stopAllHolders(sessionEnd: code)
        core.withLock(\.shutdown)?.finished.resolve(())
        notify(.ended(code))
        delegate?.sessionDidEnd(self)
        let error = TransportError(code: code, mayBeExecuted: true, detail: rejection(with: code)?.detail ?? "")
        for entry in ended.requests { entry.completion(.failure(entry.details.failure(error))) }
        for handler in ended.watches { handler.notify(.failure(RequestFailure(code, detail: error.detail))) }
        DetachedThread.startOrBorrow("zk-close") { [self] in
            var isDisconnected = ended.previousStatus == .suspended
            if ended.previousStatus == .connected, let network = transport.network {
                // The transport may have left its server without having reported that yet.
                isDisconnected = network.connectedTarget == nil
            }
            // Only a connection can deliver the close request, which deletes the ephemeral znodes immediately.
            if code == .closed, isDisconnected { lateConnectionEvent.wait(atMost: .seconds(1)) }
            transport.close()
            reference.session = nil
            closed.resolve(())
        }
        return true
    }
}
