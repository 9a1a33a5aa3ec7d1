import _ZooKeeperMutex
import Logging

/// Replaces a session that has ended with a new one.
extension SessionKeeper {
    func handleSessionEnd(_ session: Session, _ code: ZooKeeperError.Code) {
        guard code != .closed else { return }
        let wasEstablished = core.withLock { core -> Bool? in
            guard broadcast.state != .closed else { return nil }
            if core.session === session {
                core.session = nil
            }
            let wasEstablished = core.establishedSession === session
            if wasEstablished { core.establishedSession = nil }
            core.ending.removeAll { $0.closed.current != nil }
            core.ending.append(session)
            return wasEstablished
        }
        guard let wasEstablished else { return }
        if let rejection = session.rejection(with: code) {
            // The session cannot be closed on the servers. Another handle would only renew it and be rejected too.
            broadcast.publish(code == .authenticationFailed ? .authenticationFailed : .connecting)
            return handleRejection(rejection, isNew: !wasEstablished)
        }
        switch code {
        case .sessionExpired:
            logger.report(
                .warning, "session expired; opening a new one",
                metadata: ["zookeeper.session": .string(session.id.hexadecimal)])
            broadcast.publish(.expired)
            broadcast.publish(.connecting)
            if core.withLock({ $0.lostConnections >= Self.lostConnectionLimit }) {
                return retry(after: nextRetryDelay())
            }
            DetachedThread.start("zk-open") { self.open(retryAfter: .milliseconds(100)) }
        case .authenticationFailed:
            core.withLock { $0.accepted = [] }
            // A session that never received a response has no znodes, because its credentials are sent before any other
            // request.
            if wasEstablished { closeOnServers(session) }
            broadcast.publish(.authenticationFailed)
            // A credential that was presented only by a call of `authenticate` does not affect the next session.
            let isNew = !wasEstablished && (code.requiresAuthentication || core.withLock { $0.offered.isEmpty })
            handleRejection(ZooKeeperError(code, operation: "connect", detail: code.advice), isNew: isNew)
        case .invalidTimeout:
            broadcast.publish(.connecting)
            let detail =
                "the servers raised the session timeout from \(configuration.sessionTimeout) to \(session.timeout), "
                + "which exceeds the limit of an hour; \(ZooKeeperError.Code.sessionTimeoutRemedy)"
            handleRejection(ZooKeeperError(code, operation: "connect", detail: detail), isNew: !wasEstablished)
        default:
            broadcast.publish(.connecting)
            let detail = "the service at \(servers) does not speak ZooKeeper's protocol; check the port"
            handleRejection(ZooKeeperError(code, operation: "connect", detail: detail), isNew: !wasEstablished)
        }
    }

    /// Reports why there is no usable session, and retries with exponential backoff.
    ///
    /// - Parameter isNew: Whether the session was rejected from the start, in which case the next one probably will be
    ///   too.
    private func handleRejection(_ error: ZooKeeperError, isNew: Bool) {
        logger.report(.warning, "cannot open a session", metadata: ["zookeeper.error": "\(error)"])
        let waiting = core.withLock { core -> [Waiter] in
            if isNew { core.rejection = error } else { core.causeOfLoss = error }
            guard core.permanentRejection != nil else { return [] }
            return core.takeWaiting()
        }
        for (_, handler) in waiting { handler(.failure(error)) }
        failFirstConnection(error)
        retry(after: nextRetryDelay())
    }

    /// Closes a session on the servers after they have rejected a credential.
    ///
    /// The servers keep such a session alive, but accept no more requests from its handle. A second handle therefore
    /// takes the session over and closes it. Otherwise its ephemeral znodes would remain until the session timed out.
    private func closeOnServers(_ session: Session) {
        guard let transport = session.transport.network, let identity = transport.identity else { return }
        // Reuse the known addresses, because a DNS lookup would delay closing the client. Try the last server first.
        let (known, server) = (transport.targets, session.server)
        let targets = known.filter { $0.route.address == server } + known.filter { $0.route.address != server }
        let pendingTakeover = Promise<Session?>()
        core.withLock { $0.pendingTakeover = pendingTakeover }
        DetachedThread.start("zk-farewell") { [self] in
            let takeover = try? self.session(takingOver: identity, at: targets) { takeover, event in
                if case .connected = event { takeover.end(.closed) }
            }
            pendingTakeover.resolve(takeover)
            // Limit the second handle's lifetime, because closing the client waits for it.
            TimerThread.shared.schedule(at: .now + .seconds(4)) { [weak takeover] in takeover?.end(.requestTimedOut) }
        }
    }

    private func nextRetryDelay() -> Duration {
        core.withLock { core in
            core.lostConnections = 0
            core.rejectionCount += 1
            return .seconds(1 << min(core.rejectionCount - 1, 3))
        }
    }

    private static let lostConnectionLimit = 10

    /// Handles a lost connection, and delays reconnecting once ten consecutive connections have ended without a
    /// response.
    ///
    /// If a peer accepts a session and then closes the connection, the transport reconnects up to ten
    /// times a second. The session is kept, because its requests may still have been executed. If the servers do have
    /// the session, abandoning it would leave its ephemeral znodes in place for a full session timeout.
    func handleLostConnection(_ session: Session) {
        let count = core.withLock { core in
            core.lostConnections = session.hasReceivedResponse ? 0 : core.lostConnections + 1
            return core.lostConnections
        }
        guard count >= Self.lostConnectionLimit, let transport = session.transport.network else { return }
        if count.isMultiple(of: Self.lostConnectionLimit) { checkAuthentication(of: session, at: transport.targets) }
        transport.suspendConnection()
        TimerThread.shared.schedule(at: .now + min(session.timeout / 6, .seconds(1))) { transport.resumeConnection() }
    }
}

extension Int64 {
    var hexadecimal: String { "0x" + String(UInt64(bitPattern: self), radix: 16) }
}
