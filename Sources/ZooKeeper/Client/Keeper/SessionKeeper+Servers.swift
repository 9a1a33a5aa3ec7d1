import Locking
import Logging

/// Handles changes to the ensemble's members and their addresses during a session.
extension SessionKeeper {
    /// Tracks the calls of ``update(_:)``, which are numbered in the order in which they start.
    struct Updates {
        var begun: UInt64 = 0
        /// The most recent update that has taken effect, and the addresses that it resolved.
        var applied: (number: UInt64, addresses: [String]) = (0, [])
    }

    /// The number of bytes that the chroot adds to each path.
    var prefixLength: Int { servers.chroot == .root ? 0 : servers.chroot.string.utf8.count }

    func hostNotFound(_ servers: ConnectString, operation: String = "connect") -> ZooKeeperError {
        let problems = lookups.problems(of: servers.servers).joined(separator: "; ")
        return ZooKeeperError(
            .hostNotFound, operation: operation,
            detail: "no server has an address (\(problems)); check the host names and the DNS server")
    }

    /// Replaces the members to connect to. The current connection is kept if its server is among them, unless the C
    /// client moves to another server to balance the load.
    ///
    /// Returns at most a second after the first address is found. Slower names are added when they resolve.
    func update(_ servers: ConnectString) async throws(ZooKeeperError) {
        let operation = "update servers"
        let number = updates.withLock { updates in
            updates.begun += 1
            return updates.begun
        }
        let (resolution, isFinished) = (Resolution(servers.servers, lookups), Promise<Void>())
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
        let found = resolution.addresses
        guard !found.isEmpty else {
            if broadcast.state == .closed { throw ZooKeeperError(.closed, operation: operation) }
            throw hostNotFound(servers, operation: operation)
        }
        // Keep the last known address of a member that is slow to resolve, because the client may be connected to it.
        let kept = Set(lookups.lastAddresses(of: servers.servers)).subtracting(found)
        apply(found + kept, of: servers, update: number)
        resolution.follow { [weak self] resolution in self?.add(resolution.addresses) { $0 == servers } }
        retryUnresolvedNames()
    }

    private func apply(_ addresses: [String], of servers: ConnectString, update number: UInt64) {
        updates.withLock { updates in
            guard number > updates.applied.number else { return }
            updates.applied = (number, addresses)
            let sessions = core.withLock { core in
                core.servers = servers
                return [core.session, core.probeSession]
            }
            lookups.keepOnly(servers.servers)
            for session in sessions { session?.transport.network?.setHosts(addresses, keepingOthers: false) }
        }
    }

    /// Adds addresses that resolved late, if their server is still in the client's list.
    private func add(_ addresses: [String], if isCurrent: (ConnectString) -> Bool) {
        updates.withLock { updates in
            guard isCurrent(servers) else { return }
            let known = updates.applied.addresses
            if updates.applied.number > 0 { updates.applied.addresses += addresses.filter { !known.contains($0) } }
            for session in core.withLock({ [$0.session, $0.probeSession] }) {
                session?.transport.network?.addHosts(addresses)
            }
        }
    }

    /// Gives a new session the addresses from any update that took effect while it was being opened.
    func applyMissedUpdate(_ session: Session, openedWith servers: ConnectString) {
        updates.withLock { updates in
            if self.servers != servers {
                session.transport.network?.setHosts(updates.applied.addresses, keepingOthers: false)
            }
        }
    }

    /// Resolves the host names periodically while the session is disconnected. The servers may have moved to new
    /// addresses, for example after a cluster manager restarted them, and the session can resume only at those
    /// addresses.
    ///
    /// - Parameter epoch: The number of the connection that was lost, or 0 before the first connection. Losing a later
    ///   connection starts a separate series of lookups.
    func scheduleDNSRefresh(_ session: Session, epoch: UInt64) {
        // An in-memory ensemble has no addresses.
        guard session.transport.network != nil else { return }
        TimerThread.shared.schedule(at: .now + max(.seconds(1), session.timeout / 6)) {
            [weak self, reference = session.reference] in
            guard let self, let session = reference.session, session.hasLostConnection(epoch) else { return }
            DetachedThread.start("zk-resolve") {
                let servers = self.servers
                let resolution = Resolution(servers.servers, self.lookups)
                resolution.run { session.hasLostConnection(epoch) && self.servers == servers }
                self.follow(resolution, of: servers, for: session, epoch: epoch)
                self.scheduleDNSRefresh(session, epoch: epoch)
            }
        }
    }

    /// Gives `session` the addresses that `resolution` has found, and those that it finds later.
    func follow(_ resolution: Resolution, of servers: ConnectString, for session: Session, epoch: UInt64) {
        guard session.transport.network != nil else { return }
        resolution.follow { [weak self, reference = session.reference] resolution in
            guard let self, let session = reference.session else { return }
            updates.withLock { _ in
                // An update may have replaced the server list during a slow lookup.
                guard self.servers == servers else { return }
                // Keep the previous addresses after a partial result, because a failed lookup does not mean that the
                // server was removed.
                let (isPartial, addresses) = (!resolution.isComplete, resolution.addresses)
                for target in [session, core.withLock(\.probeSession)].compactMap({ $0 }) {
                    // Replace the addresses only while disconnected, so that an established connection is not dropped.
                    if session.hasLostConnection(epoch), target.connectionStatus != .connected {
                        target.transport.network?.setHosts(addresses, keepingOthers: isPartial)
                    } else {
                        target.transport.network?.addHosts(addresses)
                    }
                }
            }
        }
        retryUnresolvedNames()
    }

    /// Retries unresolved names once per session timeout, even while the client is connected. A holder that loses its
    /// server has no time to wait for a DNS lookup.
    private func retryUnresolvedNames() {
        guard !lookups.unresolved(of: servers.servers).isEmpty else { return }
        let isScheduled = core.withLock { core in
            defer { core.isDNSRetryScheduled = true }
            return core.isDNSRetryScheduled
        }
        guard !isScheduled else { return }
        TimerThread.shared.schedule(at: .now + configuration.sessionTimeout) { [weak self] in
            guard let self, broadcast.state != .closed else { return }
            DetachedThread.start("zk-resolve") { [self] in
                core.withLock { $0.isDNSRetryScheduled = false }
                for server in lookups.unresolved(of: servers.servers) {
                    lookups.lookUp(server) { [weak self] result in
                        self?.add(result.addresses) { $0.servers.contains(server) }
                    }
                }
                retryUnresolvedNames()
            }
        }
    }

    /// Creates a second handle for an existing session.
    func session(
        takingOver identity: SessionIdentity, at hosts: [String],
        observer: @escaping @Sendable (Session, Session.Event) -> Void
    ) throws(ZooKeeperError) -> Session {
        try Session(
            over: makeNetworkTransport(to: hosts, identity: identity), timeout: configuration.sessionTimeout,
            logger: logger, observer: observer)
    }
}

extension Session {
    /// Returns whether the session has been disconnected ever since connection number `epoch`.
    func hasLostConnection(_ epoch: UInt64) -> Bool {
        (connectionStatus == .suspended || connectionStatus == .connecting) && self.epoch == epoch
    }
}
