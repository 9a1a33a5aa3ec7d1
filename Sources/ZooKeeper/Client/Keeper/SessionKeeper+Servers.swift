import _ZooKeeperMutex
import Logging

/// Handles changes to the ensemble's members and their addresses during a session.
extension SessionKeeper {
    /// The client's servers and their addresses.
    struct Directory {
        var book: AddressBook
        /// The calls of ``SessionKeeper/update(_:)`` are numbered in the order in which they start.
        var lastUpdate: UInt64 = 0
        var appliedUpdate: UInt64 = 0
        var refreshTimer: TimerThread.ID?
        var lastRefresh: Uptime?
        /// The watch on the ensemble's configuration.
        var memberWatch: (owner: SessionReference, id: WatchID)?
        var hasWarnedOfMembers = false
    }

    /// Whether the connections use TLS or SASL, which depend on the servers' host names.
    var usesHostNames: Bool { configuration.tls != nil || configuration.sasl != nil }

    /// The number of bytes that the chroot adds to each path.
    var prefixLength: Int { servers.chroot == .root ? 0 : servers.chroot.string.utf8.count }

    func hostNotFound(_ servers: ConnectString, operation: String = "connect") -> ZooKeeperError {
        let problems = lookups.problems(of: servers.servers).joined(separator: "; ")
        return ZooKeeperError(
            .hostNotFound, operation: operation,
            detail: "no server has an address (\(problems)); check the host names and the DNS server")
    }

    /// Replaces the members to connect to. The current connection is kept if its server is among them, unless the
    /// client moves to another server to balance the load.
    ///
    /// Returns at most a second after the first address is found. Slower names are added when they resolve.
    func update(_ servers: ConnectString) async throws(ZooKeeperError) {
        let operation = "update servers"
        let number = directory.withLock { directory in
            directory.lastUpdate += 1
            return directory.lastUpdate
        }
        let (resolution, isFinished) = (makeResolution(of: servers.servers), Promise<Void>())
        let timer = TimerThread.shared.schedule(at: .now + configuration.connectTimeout) { isFinished.resolve(()) }
        defer { TimerThread.shared.cancel(timer) }
        DetachedThread.start("zk-resolve") { [self] in
            resolution.run(grace: .seconds(1)) { isFinished.current == nil && broadcast.state != .closed }
            isFinished.resolve(())
        }
        guard await isFinished.valueUnlessCancelled() != nil else {
            isFinished.resolve(())
            throw ZooKeeperError(.cancelled, operation: operation)
        }
        guard resolution.hasAddress else {
            if broadcast.state == .closed { throw ZooKeeperError(.closed, operation: operation) }
            throw hostNotFound(servers, operation: operation)
        }
        directory.withLock { directory in
            guard number > directory.appliedUpdate else { return }
            directory.appliedUpdate = number
            core.withLock { $0.servers = servers }
            lookups.keepOnly(servers.servers)
            directory.book.replaceServers(with: servers.servers)
            directory.book.record(resolution.results)
            let targets = directory.book.targets(usesNames: usesHostNames)
            for transport in transports { transport.replaceTargets(targets) }
        }
        if let currentSession { readMembers(in: currentSession) }
    }

    /// Gives a new session the addresses from any update or lookup that took effect while it was being opened.
    func applyMissedUpdate(_ session: Session, openedWith servers: ConnectString) {
        directory.withLock { directory in
            guard self.servers != servers else { return }
            session.transport.network?.replaceTargets(directory.book.targets(usesNames: usesHostNames))
        }
        recordAddresses([:])
    }

    private var transports: [any NetworkTransport] {
        let sessions = core.withLock { [$0.session, $0.probeSession] } + [failover.withLock { $0.probe }]
        return sessions.compactMap { $0?.transport.network }
    }

    // MARK: Host names

    /// The hosts of all servers, or `nil` once the client is closed.
    var hostNames: [String]? { broadcast.state == .closed ? nil : directory.withLock { $0.book.servers.map(\.host) } }

    func makeResolution(of servers: [ConnectString.Server]) -> Resolution {
        Resolution(servers, lookups) { [weak self] in self?.recordAddresses($0) }
    }

    private func recordAddresses(_ results: Resolution.Results) {
        directory.withLock { directory in
            directory.book.record(results)
            let targets = directory.book.targets(usesNames: usesHostNames)
            let pending = pendingNames
            for transport in transports { transport.refreshTargets(targets, pendingNames: pending) }
        }
    }

    /// The names that a new session must wait for before a failure of TLS or SASL can end it.
    var pendingNames: [String] { usesHostNames ? lookups.pendingNames(of: servers.servers) : [] }

    /// Resolves all servers in the background, except those whose previous lookup is still in flight.
    func lookUpServers() {
        DetachedThread.start("zk-resolve") { [self] in
            for server in directory.withLock({ $0.book.servers }) where !lookups.isResolving(server) {
                lookups.lookUp(server) { [weak self] in self?.recordAddresses([server: $0]) }
            }
        }
    }

    /// Resolves the host names again if that is due, and schedules the next time. Call this when the client starts to
    /// need another server.
    ///
    /// A cluster manager can restart a server at a new address at any time, and a holder that loses its server has
    /// little time to find out. The names are therefore also resolved while the client is connected.
    func refreshAddresses() {
        guard makeTransport == nil, let session = currentSession else { return }
        let isSearching = session.connectionStatus != .connected || failover.withLock { $0.probe != nil }
        let urgentInterval = min(max(session.timeout / 24, .milliseconds(250)), .seconds(1))
        let interval = isSearching ? urgentInterval : session.timeout
        let servers = directory.withLock { directory -> [ConnectString.Server]? in
            let now = Uptime.now
            let isDue = directory.lastRefresh.map { now - $0 >= interval } ?? true
            if isDue { directory.lastRefresh = now }
            if let timer = directory.refreshTimer { TimerThread.shared.cancel(timer) }
            let next = (directory.lastRefresh ?? now) + interval
            directory.refreshTimer = TimerThread.shared.schedule(at: next.instant) { [weak self] in
                self?.refreshAddresses()
            }
            return isDue ? directory.book.servers : nil
        }
        guard let servers else { return }
        if !servers.allSatisfy({ HostResolver.isNumeric($0.host) }) { lookUpServers() }
        if !isSearching { readMembers(in: session) }
    }
}

extension Session {
    /// Returns whether the session has been disconnected ever since connection number `epoch`.
    func hasLostConnection(_ epoch: UInt64) -> Bool {
        (connectionStatus == .suspended || connectionStatus == .connecting) && self.epoch == epoch
    }
}
