import _ZooKeeperMutex

/// Handles servers that reject every session because of their settings, such as required authentication.
extension SessionKeeper {
    /// Makes new sessions present `credential` while the servers require authentication, until ``withdraw(_:)`` is
    /// called.
    ///
    /// Such servers reject a session on its first request, before a call of `authenticate` could take effect.
    func offer(_ credential: Credential) {
        core.withLock { $0.offered.append(credential) }
    }

    func withdraw(_ credential: Credential) {
        core.withLock { core in
            if let index = core.offered.firstIndex(of: credential) { core.offered.remove(at: index) }
        }
    }

    /// Ends `session` if its connections keep failing because the servers have started to require authentication.
    ///
    /// After a reconnect, the first request restores the watches, and the C client discards the response to it. A
    /// second session, which has no watches, receives the error.
    func checkAuthentication(of session: Session, at targets: [ServerTarget]) {
        DetachedThread.start("zk-probe") { [self] in
            guard
                let probe = try? openTemporarySession(
                    to: targets,
                    observer: { [reference = session.reference] probe, event in
                        switch event {
                        case .ended(let code) where code.requiresAuthentication: reference.session?.end(code)
                        case .suspended: probe.end(.closed)
                        case .connected, .ended, .shuttingDown: break
                        }
                    })
            else { return }
            probe.submit(.exists(.root, watch: nil), deadline: .now + probe.timeout) { _ in probe.end(.closed) }
        }
    }
}

extension SessionKeeper.Core {
    /// The credentials for a new session.
    var credentialsToPresent: [Credential] {
        rejection?.code.requiresAuthentication == true ? credentials + offered : credentials
    }

    /// The error to report to callers instead of letting them wait for a session, if no session can succeed until a
    /// setting changes.
    var permanentRejection: ZooKeeperError? {
        guard let rejection else { return nil }
        // Another address may belong to a real server.
        if rejection.code == .notZooKeeper { return nil }
        return rejection.code.requiresAuthentication && !offered.isEmpty ? nil : rejection
    }
}
