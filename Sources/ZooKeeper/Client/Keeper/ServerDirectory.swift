import Logging
import _ZooKeeperMutex

/// Keeps a client's list of servers and their addresses up to date, and passes them to its sessions.
///
/// All names are resolved concurrently, so that a slow one does not delay a connection, and repeatedly, because servers can
/// move. A result never ends a connection, and a failed lookup keeps the name's previous addresses.
final class ServerDirectory: Sendable {
    enum Purpose: Sendable { case failover, rejection }

    private struct State {
        var servers: ConnectString
        var book: AddressBook
        /// The calls of ``ServerDirectory/update(_:)`` are numbered in the order in which they start.
        var lastUpdate: UInt64 = 0
        var appliedUpdate: UInt64 = 0
        var refreshTimer: TimerThread.ID?
        var lastRefresh: Uptime?
        /// Whether the next session is waiting for its first address.
        var isResolving = false
        var temporaries: [Purpose: SessionReference] = [:]
    }

    let chroot: NodePath
    let lookups: HostLookups
    private let client: any ClientStatus
    private let memberWatch: MemberWatch
    /// Held while addresses are passed to sessions, so that older addresses never overwrite newer ones.
    private let state: PthreadLocked<State>

    init(
        _ client: any ClientStatus, _ servers: ConnectString,
        resolve: @escaping @Sendable (ConnectString.Server) -> HostResolver.LookupResult
    ) {
        self.client = client
        chroot = servers.chroot
        lookups = HostLookups(logger: client.logger, resolve: resolve)
        memberWatch = MemberWatch(usesTLS: client.configuration.tls != nil, logger: client.logger)
        state = PthreadLocked(State(servers: servers, book: AddressBook(servers.servers)))
    }

    /// The servers that the application has specified, and the chroot.
    var servers: ConnectString { state.withLock { $0.servers } }

    /// The hosts of all servers, or `nil` once the client is closed.
    var hostNames: [String]? { client.isClosed ? nil : state.withLock { $0.book.servers.map(\.host) } }

    /// The number of bytes that the chroot adds to each path.
    var prefixLength: Int { chroot == .root ? 0 : chroot.string.utf8.count }

    /// Whether the connections use TLS or SASL, which depend on the servers' host names.
    private var usesHostNames: Bool { client.configuration.tls != nil || client.configuration.sasl != nil }

    // MARK: Updates

    /// Replaces the members to connect to. The current connection is kept if its server is among them, unless the
    /// client moves to another server to balance the load.
    ///
    /// Returns at most a second after the first address is found. Slower names are added when they resolve.
    func update(_ servers: ConnectString) async throws(ZooKeeperError) {
        let operation = "update servers"
        let updateNumber = state.withLock { state in
            state.lastUpdate += 1
            return state.lastUpdate
        }
        let resolution = makeResolution(of: servers.servers)
        let isFinished = Promise<Void>()
        let timer = TimerThread.shared.schedule(at: .now + client.configuration.connectTimeout) {
            isFinished.resolve(())
        }
        defer { TimerThread.shared.cancel(timer) }
        DetachedThread.start("zk-resolve") { [self] in
            resolution.run(grace: .seconds(1)) { isFinished.current == nil && !client.isClosed }
            isFinished.resolve(())
        }
        guard await isFinished.valueUnlessCancelled() != nil else {
            // Let the resolving thread stop waiting too.
            isFinished.resolve(())
            throw ZooKeeperError(.cancelled, operation: operation)
        }
        guard resolution.hasAddress else {
            if client.isClosed { throw ZooKeeperError(.closed, operation: operation) }
            throw hostNotFound(servers, operation: operation)
        }
        state.withLock { state in
            // An update that started later takes precedence, even if it has finished first.
            guard updateNumber > state.appliedUpdate else { return }
            state.appliedUpdate = updateNumber
            state.servers = servers
            lookups.keepOnly(servers.servers)
            state.book.replaceServers(with: servers.servers)
            state.book.record(resolution.results)
            let targets = state.book.targets(usesNames: usesHostNames)
            for transport in transports(state) { transport.replaceTargets(targets) }
        }
        if let session = client.currentSession { readMembers(in: session) }
    }

    /// Gives a new session the addresses from any update or lookup that took effect while it was being opened.
    func applyMissedUpdate(to session: Session, openedWith servers: ConnectString) {
        state.withLock { state in
            guard state.servers != servers else { return }
            session.transport.network?.replaceTargets(state.book.targets(usesNames: usesHostNames))
        }
        recordAddresses([:])
    }

    /// Keeps the addresses of a temporary session up to date, or stops doing so if `temporary` is `nil`.
    func setTemporary(_ temporary: Session?, for purpose: Purpose) {
        state.withLock { $0.temporaries[purpose] = temporary?.reference }
    }

    private func transports(_ state: State) -> [any NetworkTransport] {
        ([client.currentSession] + state.temporaries.values.map(\.session)).compactMap { $0?.transport.network }
    }

    // MARK: Reconfiguration

    /// Reads and watches the list of members, if the client follows it. The periodic refresh of the addresses calls
    /// this too, and so retries after a failure.
    func readMembers(in session: Session) {
        guard client.configuration.followsReconfiguration else { return }
        let (servers, update) = state.withLock { ($0.servers, $0.appliedUpdate) }
        memberWatch.read(in: session, listed: servers) { [weak self] in
            self?.useMembers($0, unlessUpdatedAfter: update)
        } onChange: { [weak self] in
            self?.readMembers(in: $0)
        }
    }

    /// Uses the members in the ensemble's dynamic configuration, in addition to the application's list of servers.
    ///
    /// - Parameter update: Identifies the list that was in effect when the read of `members` began.
    private func useMembers(_ members: [ConnectString.Server], unlessUpdatedAfter update: UInt64) {
        let listed = servers.servers
        let hasChanged = state.withLock { state in
            // An update may have moved the client to another ensemble.
            guard state.appliedUpdate == update, Set(state.book.servers) != Set(listed + members) else {
                return false
            }
            state.book.replaceServers(with: listed + members)
            lookups.keepOnly(listed + members)
            return true
        }
        guard hasChanged else { return }
        client.logger.report(
            .info, "using the members in the ensemble's configuration",
            metadata: ["zookeeper.servers": "\(members.map(\.description).joined(separator: ","))"])
        lookUpServers()
    }

    // MARK: Host names

    /// Resolves the servers again, and blocks until one of them has an address.
    ///
    /// - Parameter isFailureTransient: Set if a name may still resolve without any change to the DNS records.
    func resolveForNewSession(isFailureTransient: inout Bool) throws(ZooKeeperError) -> (ConnectString, [ServerTarget])
    {
        let (servers, resolution) = state.withLock { state in
            // Earlier addresses may now belong to another ensemble, which would accept a new session.
            state.book.forgetAddresses()
            state.lastRefresh = .now
            state.isResolving = true
            return (state.servers, makeResolution(of: state.book.servers))
        }
        resolution.run(while: { !client.isClosed && self.servers == servers })
        let targets = state.withLock { state in
            state.isResolving = false
            state.book.record(resolution.results)
            return state.book.targets(usesNames: usesHostNames)
        }
        guard targets.isEmpty else { return (servers, targets) }
        // The resolver misreports a lack of file descriptors as a missing host.
        if let shortage = ZooKeeperError.currentDescriptorShortage() { throw shortage }
        isFailureTransient = resolution.isFailureTransient
        throw hostNotFound(servers)
    }

    private func makeResolution(of servers: [ConnectString.Server]) -> Resolution {
        Resolution(servers, lookups) { [weak self] in self?.recordAddresses($0) }
    }

    private func recordAddresses(_ results: Resolution.Results) {
        state.withLock { state in
            state.book.record(results)
            let targets = state.book.targets(usesNames: usesHostNames)
            let pending = pendingNames(of: state.servers)
            for transport in transports(state) { transport.refreshTargets(targets, pendingNames: pending) }
        }
    }

    /// The names that a new session must wait for before a failure of TLS or SASL can end it.
    var pendingNames: [String] { pendingNames(of: servers) }

    private func pendingNames(of servers: ConnectString) -> [String] {
        usesHostNames ? lookups.pendingNames(of: servers.servers) : []
    }

    /// Resolves all servers in the background, except those whose previous lookup is still in flight.
    private func lookUpServers() {
        DetachedThread.start("zk-resolve") { [self] in
            for server in state.withLock({ $0.book.servers }) where !lookups.isResolving(server) {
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
        guard let session = client.currentSession, session.transport.network != nil else { return }
        // A connected client also searches for a server while it looks for an alternative to a silent one.
        let isSearching = session.connectionStatus != .connected || state.withLock { $0.temporaries[.failover] != nil }
        let urgentInterval = min(max(session.timeout / 24, .milliseconds(250)), .seconds(1))
        let interval = isSearching ? urgentInterval : session.timeout
        let serversIfDue = state.withLock { state -> [ConnectString.Server]? in
            let now = Uptime.now
            let isDue = state.lastRefresh.map { now - $0 >= interval } ?? true
            if isDue { state.lastRefresh = now }
            if let timer = state.refreshTimer { TimerThread.shared.cancel(timer) }
            let next = (state.lastRefresh ?? now) + interval
            state.refreshTimer = TimerThread.shared.schedule(at: next.instant) { [weak self] in
                self?.refreshAddresses()
            }
            return isDue ? state.book.servers : nil
        }
        guard let servers = serversIfDue else { return }
        if !servers.allSatisfy({ HostResolver.isNumeric($0.host) }) { lookUpServers() }
        // Read the members in the ensemble's dynamic configuration again too, in case the previous read has failed.
        if !isSearching { readMembers(in: session) }
    }

    // MARK: Failed lookups

    var slowHosts: [String] { lookups.slowHosts(of: servers.servers, limit: .milliseconds(500)) }

    /// Describes each lookup that has failed or is in flight.
    var lookupProblems: [String] { lookups.problems(of: servers.servers) }

    /// The error to report if the next session is still waiting for its first address.
    var pendingLookupError: ZooKeeperError? {
        let (servers, isResolving) = state.withLock { ($0.servers, $0.isResolving) }
        return isResolving && !lookups.unresolved(of: servers.servers).isEmpty ? hostNotFound(servers) : nil
    }

    private func hostNotFound(_ servers: ConnectString, operation: String = "connect") -> ZooKeeperError {
        let problems = lookups.problems(of: servers.servers).joined(separator: "; ")
        return ZooKeeperError(
            .hostNotFound, operation: operation,
            detail: "no server has an address (\(problems)); check the host names and the DNS server")
    }
}
