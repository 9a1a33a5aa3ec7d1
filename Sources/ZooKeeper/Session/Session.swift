import Locking
import Logging

/// One session with the ensemble: its pending requests, its watches and its connection.
///
/// A session ends once: by expiry, by refused credentials or by ``end(_:)``. Its ephemeral znodes and watches end with
/// it. So code that depends on them has to keep the session that they belong to, not the client, which continues with
/// the next session.
package final class Session: Sendable {
    package enum Event: Hashable, Sendable {
        /// The session is connected, for the `epoch`th time.
        case connected(epoch: UInt64)
        case suspended
        /// The client's shutdown has reached a new stage.
        case shuttingDown(ShutdownStage)
        case ended(ZooKeeperError.Code)
    }

    package enum Link: Hashable, Sendable {
        case connecting, connected, suspended
        case ended(ZooKeeperError.Code)
    }

    package struct ObserverID: Hashable, Sendable { let key: UInt64 }

    // A struct because a plain closure in a generic container is wrapped in another closure, and there is one observer
    // for each contender.
    struct Observer {
        let tell: @Sendable (Event) -> Void
        /// Whether a shutdown waits until the observer is removed.
        let delaysShutdown: Bool
    }

    struct Core {
        var requests = RequestTable()
        /// Requests that wait for a connection, in order. The C client would accept them too early, and would fail them
        /// at the next unsuccessful attempt to connect.
        var parked: [(id: RequestID, request: Request)] = []
        var watches: WatchTable
        var link = Link.connecting
        var epoch: UInt64 = 0
        /// How often a server has accepted the session. Unlike `epoch`, this counts a connection from its first moment,
        /// and also one that is lost before the parked requests are sent.
        var handshakes: UInt64 = 0
        var id: Int64 = 0
        var timeout: Duration
        var server: String?
        var observers = SlotArray<Observer>()
        /// The number of observers that delay a shutdown.
        var delaying = 0
        var sweep: (id: TimerThread.ID, due: Uptime)?
        var lease: Upkeep
        var putOff: [@Sendable () -> Void] = []
        /// The listings that are under way, by the znode that they list.
        var listings: [NodePath: Listing] = [:]
        var vacancies = Vacancies()
        var shutdown: Shutdown?
        /// The number of clean-ups that a shutdown waits for.
        var cleanUps = 0
        /// The number of holders that have lost their lease but have not stopped yet.
        var stoppingHolders = 0
        /// See ``Session/remains``.
        var remains: [NodePath: Set<String>] = [:]
    }

    let core: Locked<Core>
    let carrier: Carrier
    let logger: Logger
    let metrics: ClientMetrics?
    /// Creates what is above the root of the client until a deadline, and returns why that failed; `nil` if the owner
    /// of the session does not do that.
    let makeParentsOfRoot: (@Sendable (ContinuousClock.Instant) async -> RequestFailure?)?
    /// The number of bytes that the root of the client adds to each path.
    let prefixLength: Int
    package let announcements = Announcements()
    /// Opened when the transport reports a connection, or its refusal, after the session has ended.
    let lateNews = Latch()
    /// Resolved when the C handle is closed.
    let closed = Promise<Void>()

    /// Creates a session and starts to connect. `observer` receives all events, from the first one on.
    ///
    /// - Throws: the error of a transport that cannot be opened, for example because the process has no thread left.
    init(
        over carrier: Carrier,
        chroot: NodePath = .root,
        timeout: Duration,
        credentials: [Credential] = [],
        lease: LeaseSettings = LeaseSettings(),
        logger: Logger,
        metrics: ClientMetrics? = nil,
        makeParentsOfRoot: (@Sendable (ContinuousClock.Instant) async -> RequestFailure?)? = nil,
        observer: @escaping @Sendable (Session, Event) -> Void
    ) throws(ZooKeeperError) {
        self.carrier = carrier
        self.logger = logger
        self.metrics = metrics
        self.makeParentsOfRoot = makeParentsOfRoot
        prefixLength = chroot == .root ? 0 : chroot.string.utf8.count
        core = Locked(
            Core(
                watches: WatchTable(prefixLength: prefixLength), timeout: timeout,
                lease: Upkeep(lease, timeout: timeout)))
        _ = observe { [weak self] event in
            if let self { observer(self, event) }
        }
        // The credentials go ahead of everything else, since requests that wait for the connection are sent in order.
        // Their answers are not awaited: a refused credential ends the session. They have no deadline, since
        // they are sent only once, however late the first connection is.
        core.withLock { core in
            core.lease.clock.sawNoConnection(at: .now)
            // Starts the checks for a connection: the first one may take long, and the lease is counted from the last
            // time when there certainly was none.
            armUpkeep(&core)
        }
        let deadline = ContinuousClock.now + Duration.seconds(Int64.max).bounded
        for credential in credentials { submit(.authenticate(credential), deadline: deadline) { _ in } }
        do {
            try carrier.open(timeout: timeout, for: self)
        } catch {
            carrier.close()
            closed.resolve(())
            throw error
        }
    }

    // MARK: Properties

    package var link: Link { core.withLock { $0.link } }
    /// The number of connections so far, which is also the number of the current one.
    package var epoch: UInt64 { core.withLock { $0.epoch } }
    /// The ID that the servers gave the session; 0 before the first connection.
    package var id: Int64 { core.withLock { $0.id } }
    /// The session timeout: the requested one before the first connection, then the one that the server agreed to.
    package var timeout: Duration { core.withLock { $0.timeout } }

    /// Whether a server has answered in this connection, or in the last one if there is none at the moment.
    var wasAnswered: Bool { core.withLock { !$0.lease.clock.activities.isEmpty } }

    /// The server that the session is connected to, as a numeric address and a port, or `nil` while there is no
    /// connection.
    var server: String? { core.withLock { $0.server } }

    // MARK: Observers

    /// Calls `observer` with each later event, on the event loop's thread, in order with answers and watches. Only a
    /// shutdown is reported on another thread, and to a new observer at once if it has begun.
    ///
    /// - Parameter delaysShutdown: whether a shutdown waits until the observer is removed.
    /// - Returns: the observer's ID, and the link as of this instant, which the first event changes.
    package func observe(
        delaysShutdown: Bool = false, _ observer: @escaping @Sendable (Event) -> Void
    ) -> (ObserverID, Link) {
        let (id, link, stage) = core.withLock { core in
            let key = core.observers.insert(Observer(tell: observer, delaysShutdown: delaysShutdown))
            if delaysShutdown { core.delaying += 1 }
            return (ObserverID(key: key), core.link, core.shutdown?.stage)
        }
        if let stage { observer(.shuttingDown(stage)) }
        return (id, link)
    }

    package func removeObserver(_ id: ObserverID) {
        let (observer, shutdown) = core.withLock { core in
            let observer = core.observers.remove(id.key)
            if observer?.delaysShutdown == true { core.delaying -= 1 }
            return (observer, core.delaying == 0 ? core.shutdown : nil)
        }
        shutdown?.isOver.resolve(())
        _ = observer
    }

    /// Returns when the connection ends, or at `deadline`; at once if there is no connection.
    func connectionEnds(by deadline: ContinuousClock.Instant) async {
        let isOver = Promise<Void>()
        let timer = TimerThread.shared.schedule(at: deadline) { isOver.resolve(()) }
        defer { TimerThread.shared.cancel(timer) }
        let (observer, link) = observe { event in
            switch event {
            case .connected, .shuttingDown: break
            case .suspended, .ended: isOver.resolve(())
            }
        }
        if link == .connected { await isOver.value() }
        removeObserver(observer)
    }

    func notify(_ event: Event) {
        let observers = core.withLock { core in
            var observers: [Observer] = []
            core.observers.forEach { observers.append($1) }
            return observers
        }
        for observer in observers { observer.tell(event) }
    }

    // MARK: The end

    /// Ends the session for this client. Every pending request and watch fails with `code`, once, before this returns.
    /// The C handle is closed on a thread of its own, which takes up to six seconds; await ``closed`` for that.
    ///
    /// The servers delete the ephemeral znodes at once only if they are told. A lost connection is often restored
    /// within a moment. So if the session is closed while its connection is lost, the handle waits for the next one,
    /// for up to a second.
    package func end(_ code: ZooKeeperError.Code) {
        _ = end(code) { _ in true }
    }

    /// Ends the session if `condition` holds, with no change in between. Returns whether this call has ended it.
    func end(_ code: ZooKeeperError.Code, if condition: @Sendable (Core) -> Bool) -> Bool {
        let ended = core.withLock {
            core -> (requests: [RequestTable.Entry], watches: [WatchTable.Handler], waits: Bool)? in
            if case .ended = core.link { return nil }
            guard condition(core) else { return nil }
            let waits = code == .closed && core.link == .suspended
            core.link = .ended(code)
            if let sweep = core.sweep { TimerThread.shared.cancel(sweep.id) }
            core.sweep = nil
            if let timer = core.lease.timer { TimerThread.shared.cancel(timer.id) }
            core.lease.timer = nil
            core.parked = []
            return (core.requests.removeAll(), core.watches.removeAll(), waits)
        }
        guard let ended else { return false }
        core.withLock(\.shutdown)?.isOver.resolve(())
        notify(.ended(code))
        for entry in ended.requests {
            entry.completion(.failure(entry.details.failure(Refusal(code: code, mayBeExecuted: true))))
        }
        for handler in ended.watches { handler.tell(.failure(RequestFailure(code))) }
        DetachedThread.startOrBorrow("zk-close") { [self] in
            if ended.waits { lateNews.wait(atMost: .seconds(1)) }
            carrier.close()
            closed.resolve(())
        }
        return true
    }
}
