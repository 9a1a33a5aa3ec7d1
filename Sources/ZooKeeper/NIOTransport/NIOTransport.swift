#if NIOTransport
import NIOCore
import _ZooKeeperMutex

/// The transport that speaks ZooKeeper's protocol itself, over SwiftNIO.
///
/// A request is encoded on the thread that submits it. Everything else happens in a ``ConnectionDriver`` on the event
/// loop, which delivers events in order and never while it holds ``state``.
final class NIOTransport: PolicyDrivenTransport {
    /// One session's security settings.
    struct Security: Sendable {
        var tls: NIOTLSConnector?
        var sasl: SASLAuthenticator?
    }

    struct State {
        var machine: ProtocolMachine
        /// Whether the event loop is about to write the machine's outgoing packets.
        var isFlushScheduled = false
        var isClosed = false
    }

    let state: Locked<State>
    private let policy: Locked<ConnectionPolicy>
    let security: Security?
    let log: LogSink
    let loop: any NIOCore.EventLoop
    /// Set while the transport is open.
    private let driver: NIOLoopBoundBox<ConnectionDriver?>

    /// - Parameter identity: An existing session to take over, or `nil` to start a new one.
    /// - Throws: ``ZooKeeperError/Code/tooManySessions``.
    init(policy: ConnectionPolicy, chroot: Chroot, identity: SessionIdentity?, security: Security?, log: LogSink)
        throws(ZooKeeperError)
    {
        loop = try NIOEventLoop.shared()
        driver = .makeEmptyBox(eventLoop: loop)
        self.security = security
        self.log = log
        state = Locked(State(machine: ProtocolMachine(chroot: chroot, identity: identity)))
        self.policy = Locked(policy)
    }

    // MARK: Transport

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        state.withLock { $0.machine.timeout = timeout }
        withPolicy { $0.sessionTimeout = timeout }
        loop.execute { [self] in
            guard !state.withLock(\.isClosed) else { return }
            driver.value = ConnectionDriver(self, session)
            driver.value?.runPolicy()
        }
    }

    func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        var needsFlush = false
        let error = state.withLock { state in
            let error = state.machine.submit(request, id)
            needsFlush = error == nil && !state.isFlushScheduled
            if needsFlush { state.isFlushScheduled = true }
            return error
        }
        // On the event loop, this runs after the pending reads, so the requests that they cause share one write.
        if needsFlush { withDriver { $0.flush() } }
        return error
    }

    /// If a znode changes later, the server still sends its event, which is then ignored.
    func dropWatches(_ watches: [RegisteredWatch]) -> Bool {
        state.withLock { state in
            for watch in watches { state.machine.watches.remove(watch) }
        }
        return true
    }

    /// Blocks for up to ``ConnectionDriver/closeTimeout``. Call this once, on a dedicated thread.
    func close() {
        state.withLock { $0.isClosed = true }
        let isClosed = Latch()
        loop.execute { [driver] in
            guard let open = driver.value.take() else { return isClosed.open() }
            open.close(then: isClosed.open)
        }
        isClosed.wait()
    }

    // MARK: NetworkTransport

    var identity: SessionIdentity? { state.withLock { $0.isClosed ? nil : $0.machine.identity } }

    func withPolicy<Result: Sendable>(_ body: (inout ConnectionPolicy) -> Result) -> Result {
        policy.withLock { body(&$0) }
    }

    func schedulePolicy() { withDriver { $0.runPolicy() } }

    func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        try? NIOQuery.send(request, to: address, tls: nil, limit: 2, timeout: .seconds(1), on: loop)
    }

    /// Runs `body` on the event loop, unless the transport is closed by then.
    private func withDriver(_ body: @escaping @Sendable (ConnectionDriver) -> Void) {
        loop.execute { [driver] in driver.value.map(body) }
    }
}

extension NIOTransport.Security {
    /// Loads the libraries that the settings need. Returns `nil` if the connection is not secured.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init?(tls: TLS?, sasl: SASL?) throws(ZooKeeperError) {
        guard tls != nil || sasl != nil else { return nil }
        self.init(tls: try tls.map(NIOTLSConnector.init), sasl: try sasl.map(SASLAuthenticator.init))
    }
}
#endif
