extension ZooKeeperClient {
    /// Identifies a handler that waits for a session.
    package struct SessionWait: Hashable, Sendable { fileprivate let id: UInt64 }

    /// Calls `handler` synchronously with the current session. If there is none, calls it when the next session opens,
    /// or with an error when the client is closed.
    ///
    /// - Returns: An ID for ``stopWaitingForSession(_:)``, or `nil` if `handler` has already been called.
    @discardableResult
    package func whenSession(
        _ handler: @escaping @Sendable (Result<Session, ZooKeeperError>) -> Void
    ) -> SessionWait? {
        keeper.whenSession(handler).map(SessionWait.init)
    }

    /// Returns the current session, or waits until `deadline` for the next one.
    package func session(_ operation: String, until deadline: ContinuousClock.Instant) async throws(ZooKeeperError)
        -> Session
    {
        try await keeper.session(operation, until: deadline)
    }

    /// The client's session, which need not be connected.
    package var currentSession: Session? { keeper.currentSession }

    package var leaseDemand: LeaseDemand { keeper.leaseDemand }

    /// Removes a handler that is waiting for a session. Has no effect if the handler has already been called.
    package func stopWaitingForSession(_ wait: SessionWait) { keeper.stopWaiting(wait.id) }

    /// Returns the reply to a read, or `nil` if there is no connection, or if the read fails or takes longer than `limit`.
    package func reply(to read: Request, within limit: Duration) async -> Reply? {
        guard let session = keeper.currentSession, session.connectionStatus == .connected else { return nil }
        return try? await session.perform(read, deadline: .firm(after: limit)).get()
    }

    /// Expires the current session on the servers, for use in tests. Returns after the client has reconnected, detected
    /// the expiry and cancelled the bodies of its holders.
    package func expireSession() async throws(ZooKeeperError) {
        let session = keeper.currentSession
        let isEnded = Promise<Void>()
        // Wait for `closed`, because the session resolves it only after it has reported its end to its observers.
        let waiting = Task {
            _ = await session?.closed.valueUnlessCancelled()
            isEnded.resolve(())
        }
        defer { waiting.cancel() }
        try await closeSessionOnServers()
        // Limit the wait, because a client that cannot reconnect never detects the expiry.
        await isEnded.value(until: .now + sessionTimeout, isCancellable: true)
        await bodyCancellations.waitUntilDelivered()
    }

    /// Closes the current session on the servers without notifying this client, by taking it over with a second handle.
    ///
    /// - Throws: ``ZooKeeperError`` if there is no session, if the second handle cannot be created, or if the ensemble
    ///   does not respond in time. The code is `cancelled` if the calling task is cancelled.
    private func closeSessionOnServers() async throws(ZooKeeperError) {
        guard let session = keeper.currentSession, let transport = session.transport.network,
            let identity = transport.identity
        else {
            throw ZooKeeperError(.sessionExpired, operation: "expire", detail: "there is no session")
        }
        let deadline = ContinuousClock.now + .seconds(30)
        // Two connected handles would keep taking the session from each other, and the close request could be lost.
        // Keep this handle disconnected until the session has ended.
        transport.suspendConnection()
        defer { transport.resumeConnection() }
        await session.waitForDisconnect(until: deadline)
        while ContinuousClock.now < deadline {
            if case .ended = session.connectionStatus { return }
            if Task.isCancelled { throw ZooKeeperError(.cancelled, operation: "expire") }
            let end = try await keeper.factory.tryToClose(identity, at: transport.targets.shuffled(), by: deadline)
            if end == .sessionExpired { return }
        }
        throw ZooKeeperError(.requestTimedOut, operation: "expire", detail: "the ensemble did not respond")
    }
}
