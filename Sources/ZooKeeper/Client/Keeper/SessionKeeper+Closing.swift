import _ZooKeeperMutex

/// Handles a client's first connection and its shutdown.
extension SessionKeeper {
    /// Waits until a server has responded to the first request, for at most the configured `connectTimeout`.
    func firstConnection() async throws(ZooKeeperError) {
        let timer = TimerThread.shared.schedule(at: .now + configuration.connectTimeout) { [weak self] in
            guard let self else { return }
            let detail = ZooKeeperError.noResponse(
                from: "\(servers)", within: "\(configuration.connectTimeout)", usesTLS: configuration.tls != nil)
            let timedOut = ZooKeeperError(.connectTimedOut, operation: "connect", detail: explaining(detail))
            let (isResolving, obstacle) = core.withLock { ($0.isResolving, $0.openError) }
            let isLookupPending = isResolving && !lookups.unresolved(of: servers.servers).isEmpty
            failFirstConnection(isLookupPending ? hostNotFound(servers) : obstacle ?? descriptorShortage ?? timedOut)
        }
        defer { TimerThread.shared.cancel(timer) }
        guard let result = await firstConnectionResult.valueUnlessCancelled() else {
            throw ZooKeeperError(.cancelled, operation: "connect")
        }
        try result.get()
    }

    func failFirstConnection(_ error: ZooKeeperError) {
        firstConnectionResult.resolve(.failure(error))
    }

    func close() {
        guard broadcast.publish(.closed) else { return }
        let parentCreation = core.withLock(\.chrootParentCreation)
        parentCreation?.cancel()
        let (session, waiting, inProgress, ending) = core.withLock { core in
            let session = core.session
            let waiting = core.takeWaiting()
            core.session = nil
            core.establishedSession = nil
            let inProgress = [core.opening, core.pendingTakeover].compactMap { $0 }
            return (session, waiting, inProgress, core.ending + (session.map { [$0] } ?? []))
        }
        let error = ZooKeeperError(.closed, operation: "connect")
        failFirstConnection(error)
        for (_, handler) in waiting { handler(.failure(error)) }
        session?.delegate?.sessionWillClose()
        session?.end(.closed)
        let finished = finished
        Task {
            // A session that is still being opened is closed as soon as it has been created.
            for opening in inProgress { await opening.value()?.closed.value() }
            for session in ending {
                session.end(.closed)
                await session.closed.value()
            }
            _ = await parentCreation?.value
            finished.resolve(())
        }
    }
}

extension ZooKeeperError {
    /// Returns the message for a connection timeout, including the likely causes to check.
    package static func noResponse(from servers: String, within time: String, usesTLS: Bool) -> String {
        let port = usesTLS ? "the port and any proxy complete a TLS handshake" : "it does not require TLS"
        return """
            no server at \(servers) responded within \(time): check that a server is running there and is part of a \
            quorum (a read-only member rejects this client), that \(port), and that it has not reached its connection \
            limit
            """
    }
}
