extension ZooKeeperClient {
    /// Closes the session of a process that has exited, after its delay. Returns `false` if it had already ended.
    @discardableResult package func closeSession(of dead: SessionRecord) async throws(ZooKeeperError) -> Bool {
        try await keeper.closeSession(of: dead)
    }
}

extension SessionKeeper {
    /// Closes the session of a process that has exited, and returns `false` if it had already ended.
    ///
    /// Taking a session over renews it, so an attempt that fails makes its locks last longer. This method therefore begins
    /// only once the client's own session shows that its servers and security settings work, and makes few attempts.
    func closeSession(of dead: SessionRecord) async throws(ZooKeeperError) -> Bool {
        let operation = "close session"
        if dead.closeDelay > .zero {
            do {
                try await Task.sleep(for: dead.closeDelay)
            } catch {
                throw ZooKeeperError(.cancelled, operation: operation)
            }
        }
        // Sessions do not expire while the servers are down.
        let targets = try await workingTargets(operation, until: .now + .seconds(600))
        // The response to a close can be lost, so only the next takeover confirms it.
        for attempt in 1...3 where !Task.isCancelled {
            switch try await factory.tryToClose(
                dead.identity, at: targets, timeout: dead.timeout, by: .now + .seconds(4))
            {
            case .sessionExpired:
                let wasClosedByEarlierAttempt = attempt > 1
                return wasClosedByEarlierAttempt
            case .closed: continue
            case let code: throw ZooKeeperError(code, operation: operation)
            }
        }
        throw ZooKeeperError(Task.isCancelled ? .cancelled : .requestTimedOut, operation: operation)
    }

    /// Returns the servers, beginning with one that has just responded to a request.
    private func workingTargets(_ operation: String, until deadline: ContinuousClock.Instant)
        async throws(ZooKeeperError) -> [ServerTarget]
    {
        while true {
            let session = try await session(operation, until: deadline)
            let result = await session.perform(.exists(.root, watch: nil), deadline: .firm(at: deadline))
            guard case .failure(let failure) = result else { return session.targetsFromCurrentServer }
            // A missing or unreadable chroot also shows that the server works.
            if failure.code == .noNode || failure.code == .notAuthorized { return session.targetsFromCurrentServer }
            let error = failure.error(operation: operation, path: nil)
            guard error.isRetriable, ContinuousClock.now < deadline else { throw error }
            await error.pauseIfBusy()
        }
    }
}
