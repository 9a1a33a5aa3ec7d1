import Locking
import Logging

/// Handles changes to the ensemble's members and their addresses during a session.
extension SessionKeeper {
    /// The calls of ``update(_:)``, which are numbered as they begin.
    struct Updates {
        var begun: UInt64 = 0
        /// The latest one that has taken effect, and the addresses that it found.
        var applied: (number: UInt64, addresses: [String]) = (0, [])
    }

    /// The number of bytes that the root of the client adds to each path.
    var prefixLength: Int { servers.chroot == .root ? 0 : servers.chroot.string.utf8.count }

    func hostNotFound(_ servers: ConnectString, operation: String = "connect") -> ZooKeeperError {
        let problems = lookups.problems(of: servers.servers).joined(separator: "; ")
        return ZooKeeperError(
            .hostNotFound, operation: operation,
            detail: "no server has an address (\(problems)); check the names and the name server")
    }

    /// Replaces the members to connect to. The current connection is kept if its server is among them, unless the C
    /// client moves it for balance.
    ///
    /// Returns at most a second after the first address is found. Slower names are added when they resolve.
    func update(_ servers: ConnectString) async throws(ZooKeeperError) {
        let operation = "update servers"
        let number = updates.withLock { updates in
            updates.begun += 1
            return updates.begun
        }
        let (resolution, isOver) = (Resolution(servers.servers, lookups), Promise<Void>())
        let timer = TimerThread.shared.schedule(at: .now + configuration.connectTimeout) { isOver.resolve(()) }
        defer { TimerThread.shared.cancel(timer) }
        DetachedThread.start("zk-resolve") { [self] in
            resolution.run(grace: .seconds(1)) { isOver.current == nil && broadcast.state != .closed }
            isOver.resolve(())
        }
        guard await isOver.valueUnlessCancelled() != nil else {
            isOver.resolve(())
            throw ZooKeeperError(.cancelled, operation: operation)
        }
        let found = resolution.addresses
        guard !found.isEmpty else {
            if broadcast.state == .closed { throw ZooKeeperError(.closed, operation: operation) }
            throw hostNotFound(servers, operation: operation)
        }
        // A member whose name is slow keeps its address, since the client may be connected to it.
        let kept = Set(lookups.lastAddresses(of: servers.servers)).subtracting(found)
        apply(found + kept, of: servers, update: number)
        resolution.follow { [weak self] resolution in self?.add(resolution.addresses) { $0 == servers } }
        retryNames()
    }

    private func apply(_ addresses: [String], of servers: ConnectString, update number: UInt64) {
        updates.withLock { updates in
            guard number > updates.applied.number else { return }
            updates.applied = (number, addresses)
            let sessions = core.withLock { core in
                core.servers = servers
                return [core.session, core.scout]
            }
            lookups.keepOnly(servers.servers)
            for session in sessions { session?.carrier.bridge?.setHosts(addresses) }
        }
    }

    /// Adds addresses that were found late, if they still belong to the client's list of servers.
    private func add(_ addresses: [String], if isCurrent: (ConnectString) -> Bool) {
        updates.withLock { updates in
            guard isCurrent(servers) else { return }
            let known = updates.applied.addresses
            if updates.applied.number > 0 { updates.applied.addresses += addresses.filter { !known.contains($0) } }
            for session in core.withLock({ [$0.session, $0.scout] }) { session?.carrier.bridge?.addHosts(addresses) }
        }
    }

    /// Gives a new session the addresses of an update that it has missed while it was being opened.
    func catchUp(_ session: Session, openedWith servers: ConnectString) {
        updates.withLock { updates in
            if self.servers != servers { session.carrier.bridge?.setHosts(updates.applied.addresses) }
        }
    }

    /// Resolves the host names again, repeatedly, while there is no connection. The servers may have moved to other
    /// addresses, as they do when a cluster manager restarts them, and the session can only continue there.
    ///
    /// - Parameter epoch: the number of the connection that was lost; 0 before the first. The loss of a later
    ///   connection starts a look-up of its own.
    func lookAgain(_ session: Session, epoch: UInt64) {
        // An ensemble in memory has no addresses.
        guard session.carrier.bridge != nil else { return }
        TimerThread.shared.schedule(at: .now + max(.seconds(1), session.timeout / 6)) { [weak self, weak session] in
            guard let self, let session, session.hasLostConnection(epoch) else { return }
            DetachedThread.start("zk-resolve") {
                let servers = self.servers
                let resolution = Resolution(servers.servers, self.lookups)
                resolution.run { session.hasLostConnection(epoch) && self.servers == servers }
                self.follow(resolution, of: servers, for: session, epoch: epoch)
                self.lookAgain(session, epoch: epoch)
            }
        }
    }

    /// Gives `session` the addresses that `resolution` has found, and those that it finds later.
    func follow(_ resolution: Resolution, of servers: ConnectString, for session: Session, epoch: UInt64) {
        guard session.carrier.bridge != nil else { return }
        resolution.follow { [weak self, weak session] resolution in
            guard let self, let session else { return }
            updates.withLock { _ in
                // The lookup may have taken long, and an update may have replaced the list meanwhile.
                guard self.servers == servers else { return }
                // A name that is not found at the moment does not mean that its server is gone.
                let (isPartial, addresses) = (!resolution.isComplete, resolution.addresses)
                for target in [session, core.withLock(\.scout)].compactMap({ $0 }) {
                    // A session that has found a server must not lose it.
                    if session.hasLostConnection(epoch), target.link != .connected {
                        target.carrier.bridge?.setHosts(addresses, keepingOthers: isPartial)
                    } else {
                        target.carrier.bridge?.addHosts(addresses)
                    }
                }
            }
        }
        retryNames()
    }

    /// Retries the names that have no address, once in each session timeout, even while the client is connected. A
    /// holder that loses its server has no time for a lookup.
    private func retryNames() {
        guard !lookups.unresolved(of: servers.servers).isEmpty else { return }
        let isScheduled = core.withLock { core in
            defer { core.retriesNames = true }
            return core.retriesNames
        }
        guard !isScheduled else { return }
        TimerThread.shared.schedule(at: .now + configuration.sessionTimeout) { [weak self] in
            guard let self, broadcast.state != .closed else { return }
            DetachedThread.start("zk-resolve") { [self] in
                core.withLock { $0.retriesNames = false }
                for server in lookups.unresolved(of: servers.servers) {
                    lookups.lookUp(server) { [weak self] answer in
                        self?.add(answer.addresses) { $0.servers.contains(server) }
                    }
                }
                retryNames()
            }
        }
    }

    /// Creates a second handle for an existing session.
    func session(
        takingOver identity: Bridge.Identity, at hosts: [String],
        observer: @escaping @Sendable (Session, Session.Event) -> Void
    ) throws(ZooKeeperError) -> Session {
        let bridge = try bridge(hosts, identity: identity)
        return try Session(
            over: .bridge(bridge), timeout: configuration.sessionTimeout, logger: logger, observer: observer)
    }

    func bridge(_ hosts: [String], identity: Bridge.Identity? = nil) throws(ZooKeeperError) -> Bridge {
        try Bridge(Bridge.Endpoint(hosts: hosts, chroot: Chroot(servers.chroot), identity: identity), log: logOutlet)
    }
}

extension Session {
    /// Returns whether there is no connection, and has been none since the one with this number.
    func hasLostConnection(_ epoch: UInt64) -> Bool {
        (link == .suspended || link == .connecting) && self.epoch == epoch
    }
}
