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

    func resolve(_ servers: ConnectString) -> HostResolver.Answer {
        let answer = lookUp(servers.servers)
        for (server, reason) in answer.failures {
            logger.report(
                .warning, "host not found",
                metadata: ["zookeeper.host": "\(server.host)", "zookeeper.error": "\(reason)"])
        }
        return answer
    }

    /// Replaces the members to connect to. The current connection is kept if its server is among them, unless the C
    /// client moves it for balance.
    func update(_ servers: ConnectString) async throws(ZooKeeperError) {
        let number = updates.withLock { updates in
            updates.begun += 1
            return updates.begun
        }
        let answer = Promise<HostResolver.Answer>()
        DetachedThread.start("zk-resolve") { answer.resolve(self.resolve(servers)) }
        let resolved = await answer.value()
        guard !resolved.addresses.isEmpty else {
            throw ZooKeeperError(.hostNotFound, operation: "update servers", detail: resolved.reasons)
        }
        updates.withLock { updates in
            guard number > updates.applied.number else { return }
            updates.applied = (number, resolved.addresses)
            let sessions = core.withLock { core in
                core.servers = servers
                return [core.session, core.scout]
            }
            for session in sessions { session?.carrier.bridge?.setHosts(resolved.addresses) }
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
                let update = self.updates.withLock { $0.applied.number }
                let answer = self.resolve(self.servers)
                self.updates.withLock { updates in
                    // This may have taken long, and others may have been named meanwhile.
                    guard session.hasLostConnection(epoch), updates.applied.number == update else { return }
                    // A name that is not found at the moment does not mean that its server is gone.
                    let isPartial = !answer.failures.isEmpty
                    session.carrier.bridge?.setHosts(answer.addresses, keepingOthers: isPartial)
                    // One that has found a server must not lose it.
                    let scout = self.core.withLock(\.scout)
                    if scout?.link != .connected {
                        scout?.carrier.bridge?.setHosts(answer.addresses, keepingOthers: isPartial)
                    }
                }
                self.lookAgain(session, epoch: epoch)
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
