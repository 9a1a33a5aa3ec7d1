import Locking
import Logging

/// Handles the end of a session: the client continues with a new one.
extension SessionKeeper {
    func ended(_ session: Session, _ code: ZooKeeperError.Code) {
        guard code != .closed else { return }
        let hadAnswered = core.withLock { core -> Bool? in
            guard broadcast.state != .closed else { return nil }
            if core.session === session {
                core.session = nil
            }
            let hadAnswered = core.answered === session
            if hadAnswered { core.answered = nil }
            core.ending.removeAll { $0.closed.current != nil }
            core.ending.append(session)
            return hadAnswered
        }
        guard let hadAnswered else { return }
        switch code {
        case .sessionExpired:
            logger.report(
                .warning, "session expired; opening a new one",
                metadata: ["zookeeper.session": .string(session.id.hexadecimal)])
            broadcast.publish(.expired)
            broadcast.publish(.connecting)
            if core.withLock({ $0.lostConnections >= Self.patience }) { return retry(after: pauseAfterRefusal()) }
            DetachedThread.start("zk-open") { self.open(retryAfter: .milliseconds(100)) }
        case .authenticationFailed:
            core.withLock { $0.accepted = [] }
            // A session that was never proven has no znodes, since its credentials are sent before everything else.
            if hadAnswered { endAtServers(session) }
            broadcast.publish(.authenticationFailed)
            // A credential that only a call of `authenticate` has presented does not affect the next session.
            let isNew = !hadAnswered && (code.requiresAuthentication || core.withLock { $0.offered.isEmpty })
            refused(ZooKeeperError(code, operation: "connect", detail: code.advice), isNew: isNew)
        case .invalidTimeout:
            broadcast.publish(.connecting)
            let detail =
                "the servers raised the session timeout from \(configuration.sessionTimeout) to \(session.timeout), "
                + "which exceeds the limit of an hour; \(ZooKeeperError.Code.sessionTimeoutRemedy)"
            refused(ZooKeeperError(code, operation: "connect", detail: detail), isNew: !hadAnswered)
        default:
            broadcast.publish(.connecting)
            let detail = "what answers at \(servers) does not speak ZooKeeper's protocol; is it the right port?"
            refused(ZooKeeperError(code, operation: "connect", detail: detail), isNew: !hadAnswered)
        }
    }

    /// Reports why there is no usable session, and tries again at growing intervals.
    ///
    /// - Parameter isNew: whether the session was rejected from its start, so that the next one probably will be, too.
    private func refused(_ error: ZooKeeperError, isNew: Bool) {
        logger.report(.warning, "cannot open a session", metadata: ["zookeeper.error": "\(error)"])
        let waiting = core.withLock { core -> [Waiter] in
            if isNew { core.rejection = error }
            guard core.lastingRejection != nil else { return [] }
            defer { core.waiting = [] }
            return core.waiting
        }
        for (_, handler) in waiting { handler(.failure(error)) }
        failFirst(error)
        retry(after: pauseAfterRefusal())
    }

    /// Ends a session at the servers after they refused a credential.
    ///
    /// The servers keep such a session, but accept no more requests from this handle. So a second handle takes the
    /// session over and is closed. Otherwise the session's ephemeral znodes would stay for the rest of its timeout.
    private func endAtServers(_ session: Session) {
        guard let bridge = session.carrier.bridge, let identity = bridge.identity else { return }
        // No names are looked up, since closing the client would wait for that. The server that has answered is first.
        let (known, server) = (bridge.hosts, session.server.map(Bridge.address))
        let hosts = known.filter { $0 == server } + known.filter { $0 != server }
        let farewell = Promise<Session?>()
        core.withLock { $0.farewell = farewell }
        DetachedThread.start("zk-farewell") { [self] in
            let twin = try? self.session(takingOver: identity, at: hosts) { twin, event in
                if case .connected = event { twin.end(.closed) }
            }
            farewell.resolve(twin)
            // The task that closes the client waits for the second handle.
            TimerThread.shared.schedule(at: .now + .seconds(4)) { [weak twin] in twin?.end(.requestTimedOut) }
        }
    }

    private func pauseAfterRefusal() -> Duration {
        core.withLock { core in
            core.lostConnections = 0
            core.refusals += 1
            return .seconds(1 << min(core.refusals - 1, 3))
        }
    }

    private static let patience = 10

    /// Handles the loss of a connection. After ten connections in a row without an answer, pauses between the next
    /// ones: if a peer accepts a session and hangs up, the C client reconnects at once, hundreds of times a second.
    ///
    /// The session is kept. Its requests may have been executed all the same, and if the servers have the session, its
    /// ephemeral znodes would otherwise stay for a whole session timeout.
    func lostConnection(_ session: Session) {
        let count = core.withLock { core in
            core.lostConnections = session.wasAnswered ? 0 : core.lostConnections + 1
            return core.lostConnections
        }
        guard count >= Self.patience, let bridge = session.carrier.bridge else { return }
        if count.isMultiple(of: Self.patience) { checkAuthentication(of: session, at: bridge.hosts) }
        bridge.sendAway()
        TimerThread.shared.schedule(at: .now + min(session.timeout / 6, .seconds(1))) { bridge.callBack() }
    }
}

extension Int64 {
    var hexadecimal: String { "0x" + String(UInt64(bitPattern: self), radix: 16) }
}
