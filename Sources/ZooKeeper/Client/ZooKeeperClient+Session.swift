extension ZooKeeperClient {
    /// Identifies a handler that waits for a session.
    package struct SessionWait: Hashable, Sendable { fileprivate let place: UInt64 }

    /// Calls `handler` with the current session, at once and on this thread. If there is none, calls it when the next
    /// session is open, or with the error when the client is closed.
    ///
    /// - Returns: an ID for ``stopWaitingForSession(_:)``, or `nil` if `handler` has been called.
    @discardableResult
    package func whenSession(
        _ handler: @escaping @Sendable (Result<Session, ZooKeeperError>) -> Void
    ) -> SessionWait? {
        keeper.whenSession(handler).map(SessionWait.init)
    }

    /// Drops a handler that waits for a session. One that was called already is not affected.
    package func stopWaitingForSession(_ wait: SessionWait) { keeper.stopWaiting(wait.place) }

    /// Returns the data of a znode, or `nil` if it cannot be read within `limit`.
    package func data(of path: NodePath, within limit: Duration) async -> [UInt8]? {
        guard let session = keeper.currentSession, session.link == .connected,
            case .success(.data(let data, _)) = await session.perform(.get(path, watch: nil), deadline: .now + limit)
        else { return nil }
        return data
    }

    /// Expires the current session at the servers, for tests. Returns when the client has reconnected and learned of
    /// the expiry, and has cancelled the bodies of its holders.
    package func expireSession() async throws(ZooKeeperError) {
        let session = keeper.currentSession
        let isEnded = Promise<Void>()
        // The session reports its end to its observers before it closes the handle.
        let waiting = Task {
            _ = await session?.closed.valueUnlessCancelled()
            isEnded.resolve(())
        }
        defer { waiting.cancel() }
        try await endSessionAtServers()
        // A client that cannot reconnect never finds out.
        let timer = TimerThread.shared.schedule(at: .now + sessionTimeout) { isEnded.resolve(()) }
        defer { TimerThread.shared.cancel(timer) }
        _ = await isEnded.valueUnlessCancelled()
        await bodyCancellations.waitUntilDelivered()
    }

    /// Ends the current session at the servers without notifying this client: a second handle takes the session over
    /// and is closed.
    ///
    /// - Throws: ``ZooKeeperError`` if there is no session, if no second handle can be made, or if the ensemble does
    ///   not answer in time; `cancelled` if the calling task is cancelled.
    private func endSessionAtServers() async throws(ZooKeeperError) {
        guard let session = keeper.currentSession, let bridge = session.carrier.bridge, let identity = bridge.identity
        else {
            throw ZooKeeperError(.sessionExpired, operation: "expire", detail: "there is no session")
        }
        let deadline = ContinuousClock.now + .seconds(30)
        // Two connected handles would keep taking the session from each other, and the request to close it might be
        // lost. So this handle is kept away from the servers until the session has ended.
        bridge.sendAway()
        defer { bridge.callBack() }
        await session.connectionEnds(by: deadline)
        while ContinuousClock.now < deadline {
            if case .ended = session.link { return }
            if Task.isCancelled { throw ZooKeeperError(.cancelled, operation: "expire") }
            let isOver = Promise<Bool>()
            let twin = try keeper.session(takingOver: identity, at: bridge.hosts.shuffled()) { twin, event in
                switch event {
                case .connected: twin.end(.closed)
                case .ended(let code): isOver.resolve(code == .sessionExpired)
                case .suspended, .shuttingDown: break
                }
            }
            TimerThread.shared.schedule(at: deadline) { [weak twin] in twin?.end(.requestTimedOut) }
            await twin.closed.value()
            if await isOver.value() { return }
        }
        throw ZooKeeperError(.requestTimedOut, operation: "expire", detail: "the ensemble did not answer")
    }
}
