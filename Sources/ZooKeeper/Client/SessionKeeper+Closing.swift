import Locking

/// The first connection and the end of a client.
extension SessionKeeper {
    /// Waits until a server has answered the first request, for at most the `connectTimeout` of the configuration.
    func firstConnection() async throws(ZooKeeperError) {
        let timer = TimerThread.shared.schedule(at: .now + configuration.connectTimeout) { [weak self] in
            guard let self else { return }
            let detail = ZooKeeperError.noAnswer(from: "\(servers)", within: "\(configuration.connectTimeout)")
            let timedOut = ZooKeeperError(.connectTimedOut, operation: "connect", detail: explaining(detail))
            let (isResolving, obstacle) = core.withLock { ($0.isResolving, $0.obstacle) }
            let isLookupPending = isResolving && !lookups.unresolved(of: servers.servers).isEmpty
            failFirst(isLookupPending ? hostNotFound(servers) : obstacle ?? descriptorShortage ?? timedOut)
        }
        defer { TimerThread.shared.cancel(timer) }
        guard let result = await first.valueUnlessCancelled() else {
            throw ZooKeeperError(.cancelled, operation: "connect")
        }
        try result.get()
    }

    func failFirst(_ error: ZooKeeperError) {
        first.resolve(.failure(error))
    }

    func close() {
        guard broadcast.publish(.closed) else { return }
        let parentsOfRoot = core.withLock(\.makingParentsOfRoot)
        parentsOfRoot?.cancel()
        let (session, waiting, underway, ending) = core.withLock { core in
            let session = core.session
            let waiting = core.waiting
            core.waiting = []
            core.session = nil
            core.answered = nil
            let underway = [core.opening, core.farewell].compactMap { $0 }
            return (session, waiting, underway, core.ending + (session.map { [$0] } ?? []))
        }
        let error = ZooKeeperError(.closed, operation: "connect")
        failFirst(error)
        for (_, handler) in waiting { handler(.failure(error)) }
        session?.end(.closed)
        let finished = finished
        Task {
            // A session that is still being opened is ended as soon as it exists.
            for opening in underway { await opening.value()?.closed.value() }
            for session in ending {
                session.end(.closed)
                await session.closed.value()
            }
            _ = await parentsOfRoot?.value
            finished.resolve(())
        }
    }
}

extension ZooKeeperError {
    /// Returns the text for a connection that timed out, with what to check.
    package static func noAnswer(from servers: String, within time: String) -> String {
        "no server of \(servers) answered within \(time): check that one is running there and part of a quorum (a "
            + "read-only member rejects this client), that it does not expect TLS, and that its limit of connections is "
            + "not reached"
    }
}
