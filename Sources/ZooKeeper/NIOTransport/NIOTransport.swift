#if NIOTransport
import Locking
import NIOCore

/// The transport that speaks ZooKeeper's protocol itself, over SwiftNIO.
///
/// A request is encoded on the thread that submits it. Everything else happens in a ``ConnectionDriver`` on the event
/// loop, which delivers events in order and never while it holds ``state``.
final class NIOTransport: NetworkTransport {
    /// One session's security settings.
    struct Security: Sendable {
        var tls: NIOTLSConnector?
        var sasl: SASLAuthenticator?
        var lookups: HostLookups
    }

    struct State {
        var machine: ProtocolMachine
        var policy: ReconnectPolicy
        /// The number of ``suspendConnection()`` calls not yet balanced by ``resumeConnection()``.
        var suspensionCount = 0
        /// Whether the event loop is about to write the machine's outgoing packets.
        var isFlushScheduled = false
        var isClosed = false
        /// Set from the time that an attempt requests a Kerberos ticket until one has been obtained or denied.
        var kdcWait: (route: ServerRoute, start: Uptime)?
    }

    let state: Locked<State>
    let security: Security?
    let log: LogSink
    let loop: any NIOCore.EventLoop
    /// Set while the transport is open.
    private let driver: NIOLoopBoundBox<ConnectionDriver?>

    /// - Parameter identity: An existing session to take over, or `nil` to start a new one.
    /// - Throws: ``ZooKeeperError/Code/tooManySessions``.
    init(hosts: [String], chroot: Chroot, identity: SessionIdentity?, security: Security?, log: LogSink)
        throws(ZooKeeperError)
    {
        loop = try NIOEventLoop.shared()
        driver = .makeEmptyBox(eventLoop: loop)
        (self.security, self.log) = (security, log)
        state = Locked(
            State(
                machine: ProtocolMachine(chroot: chroot, identity: identity), policy: ReconnectPolicy(addresses: hosts))
        )
    }

    // MARK: Transport

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        state.withLock { $0.machine.timeout = timeout }
        loop.execute { [self] in
            guard !state.withLock(\.isClosed) else { return }
            driver.value = ConnectionDriver(self, session)
            driver.value?.connectIfIdle()
        }
    }

    /// The timer thread reads this property and must end leases on time, so it does not wait for the lock.
    var hasNoConnection: Bool { state.withLockIfAvailable { $0.machine.phase == .disconnected } ?? false }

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

    var hosts: [String] { state.withLock(\.policy.addresses) }
    var identity: SessionIdentity? { state.withLock { $0.isClosed ? nil : $0.machine.identity } }
    var rejection: ZooKeeperError? { state.withLock(\.policy.rejection) }

    var connectionFailures: [ConnectionFailure] {
        let (failures, kdcWait) = state.withLock { ($0.policy.failures, $0.kdcWait) }
        guard let (route, start) = kdcWait, .now - start > .milliseconds(500) else { return failures }
        return failures.filter { $0.route != route } + [ConnectionFailure.silentKDC.on(route)]
    }

    func setHosts(_ addresses: [String], keepingOthers keepsOthers: Bool) {
        let chance = Double.random(in: 0..<1)
        let mustLeave = state.withLock {
            $0.policy.replaceAddresses(with: addresses, keepingOthers: keepsOthers, chance: chance)
        }
        withDriver { mustLeave ? $0.reconnect() : $0.applyUserTimeout() }
    }

    func addHosts(_ addresses: [String]) {
        state.withLock { $0.policy.addAddresses(addresses) }
        withDriver { $0.applyUserTimeout() }
    }

    /// This transport defers nothing, because adding an address never affects its connection.
    func applyDeferredHosts() {}

    func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        try? NIOQuery.send(request, to: address, tls: nil, limit: 2, timeout: .seconds(1), on: loop)
    }

    func suspendConnection() {
        state.withLock { $0.suspensionCount += 1 }
        withDriver { $0.reconnect() }
    }

    func resumeConnection() {
        state.withLock { $0.suspensionCount -= 1 }
        withDriver { $0.connectIfIdle() }
    }

    /// Returns the servers behind a numeric address. Only TLS and SASL distinguish its host names.
    func routes(to address: String) -> [(route: ServerRoute, host: String)] {
        security?.lookups.routes(to: address) ?? [(ServerRoute(address: HostResolver.display(address)), address)]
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
    init?(tls: TLS?, sasl: SASL?, lookups: HostLookups) throws(ZooKeeperError) {
        guard tls != nil || sasl != nil else { return nil }
        self.init(tls: tls.map(NIOTLSConnector.init), sasl: try sasl.map(SASLAuthenticator.init), lookups: lookups)
    }
}
#endif
