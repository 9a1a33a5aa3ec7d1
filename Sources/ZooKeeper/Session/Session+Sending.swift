import _ZooKeeperMutex

/// Passes requests to the transport: new ones, parked ones in their order, and the few that may pass those.
extension Session {
    enum SendOrigin {
        /// It has just been submitted, on the connection with this number.
        case submitted(epoch: UInt64)
        case parked
    }

    /// What becomes of a request that the transport has rejected because its connection or the session has ended.
    private enum Rejection {
        case sessionHasEnded
        /// The next connection is already open. It has sent the parked requests, and would never send this one.
        case resend(epoch: UInt64)
        case parked(followers: [WatchTable.ResponseHandler])
    }

    private enum ConnectingStep {
        case sessionHasEnded
        case send(Unsent)
        case connected(epoch: UInt64)
    }

    /// Passes a request to the transport and returns whether the transport is still usable. If the transport rejects
    /// the request because the session has ended or the connection is lost, the request is parked until the transport
    /// reports that event.
    @discardableResult
    func send(_ request: Request, _ id: RequestID, _ owner: (any RequestOwner)?, from origin: SendOrigin) -> Bool {
        var origin = origin
        while let error = transport.submit(request, id) {
            guard error.precedesConnectionEvent else {
                reject(id, with: error)
                return true
            }
            switch parkAfterRejection((id, request, owner), from: origin) {
            case .resend(let epoch): origin = .submitted(epoch: epoch)
            case .sessionHasEnded:
                reject(id, with: error)
                return false
            case .parked(let followers):
                failSharedWatches(followers)
                return false
            }
        }
        return true
    }

    private func parkAfterRejection(_ unsent: Unsent, from origin: SendOrigin) -> Rejection {
        core.withLock { core in
            if case .ended = core.connectionStatus { return .sessionHasEnded }
            if case .submitted(let epoch) = origin, core.connectionStatus == .connected, core.epoch != epoch {
                return .resend(epoch: core.epoch)
            }
            return .parked(followers: core.requeue(unsent, from: origin))
        }
    }

    private func reject(_ id: RequestID, with error: TransportError) {
        complete(id, .failure(error), isEvent: false)
        // Only a response resumes sending, and another thread may have parked a request behind rejected ones.
        guard core.withLock({ $0.hasUsableConnection && $0.requests.backlog.isStalled }) else { return }
        submitWithoutParking(.exists(.root, watch: nil), within: timeout) { _ in }
    }

    // MARK: Passing the parked requests

    /// Sends a request on the transport's current connection, even while other requests are parked.
    func submitWithoutParking(
        _ request: Request, within limit: Duration, handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let id = core.withLock { insertAsSent(request, within: limit, handler, &$0) }
        if let error = transport.submit(request, id) { complete(id, .failure(error), isEvent: false) }
    }

    /// Checks that `nodes` exist, ahead of the parked requests; see `PROTOCOL.md`.
    ///
    /// Without a connection, the heartbeat fails instead of being parked, because each connection starts with a new one.
    ///
    /// - Parameter limit: How long to wait for the response, if that is longer than the session timeout.
    func submitHeartbeat(
        checking nodes: [NodePath], within limit: Duration = .zero, handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let request = Request.commit(nodes.map { .check($0, version: nil) })
        let id = core.withLock { core -> RequestID? in
            guard core.hasUsableConnection else { return nil }
            core.silence.expectResponse(at: .now)
            let id = insertAsSent(request, within: max(limit, core.timeout), handler, &core)
            reportPendingSize(&core)
            return id
        }
        guard let id else { return handler(.failure(.noConnection)) }
        if let error = transport.submit(request, id) { complete(id, .failure(error), isEvent: false) }
    }

    func insertAsSent(
        _ request: Request, within limit: Duration, _ handler: @escaping @Sendable (RequestResult) -> Void,
        _ core: inout Core
    ) -> RequestID {
        var details = RequestTable.Details(request, deadline: .firm(after: limit), isSent: true)
        details.hasPassedParkedRequests = core.hasUsableConnection && !core.parked.isEmpty
        armSweep(details.deadline.due, &core)
        return core.requests.insert(RequestTable.Entry(completion: .handler(handler), details: details))
    }

    // MARK: Sending the parked requests

    /// Whether the session is connected, but requests are waiting for those in flight.
    package var hasRequestBacklog: Bool { core.withLock { $0.hasRequestBacklog } }

    /// Whether the session has a backlog, and the server keeps responding.
    package var isBacklogMoving: Bool { core.withLock { $0.isBacklogMoving(at: .now) } }

    /// Sends as many parked requests as the limit allows, then marks the session as connected. Requests that are
    /// submitted in the meantime are queued behind the parked ones.
    ///
    /// - Returns: The connection's number, or `nil` if the session has ended or the connection was lost again.
    func markConnected(id: Int64, timeout: Duration, server: String?) -> UInt64? {
        while true {
            let step = core.withLock { core -> ConnectingStep in
                if case .ended = core.connectionStatus { return .sessionHasEnded }
                core.id = id
                core.timeout = timeout
                if let next = core.takeNextParked() { return .send(next) }

                core.setParkedWritesBound(true)
                core.connectionStatus = .connected
                core.server = server
                core.epoch += 1
                core.recordResponse(at: .now)
                core.lease.connected(timeout: timeout)
                core.watches.connectionChanged()
                // The handshake extends the lease only once a quorum write has succeeded. If any znodes are being
                // monitored, a heartbeat is sent immediately for that purpose.
                let needsRequest = core.unanswered.needsRequest(at: .now, sessionTimeout: timeout)
                core.lease.lastRequestTime = needsRequest ? nil : .now
                core.lease.lastHeartbeat = nil
                scheduleRenewal(&core)
                return .connected(epoch: core.epoch)
            }
            switch step {
            case .sessionHasEnded: return nil
            case .connected(let epoch): return epoch
            case .send(let next):
                let isTransportUsable = sendParked(next)
                guard isTransportUsable else { return nil }
            }
        }
    }

    /// Sends the credentials that precede all other parked requests.
    func sendLeadingCredentials() {
        while let next = core.withLock({ $0.takeLeadingCredential() }) {
            guard sendParked(next) else { return }
        }
    }

    /// Sends as many parked requests as the limit allows, including any that are submitted meanwhile.
    @inline(never) func resumeSending() {
        while let next = core.withLock({ $0.takeNextParked() }) {
            guard sendParked(next) else { return }
        }
    }

    /// Fails the parked writes that are bound to a connection that has just been lost.
    func failBoundWrites() {
        let writes = core.withLock { core in
            let ids = core.parked.map(\.id)
            let writes = ids.compactMap { core.requests.removeIfBoundToConnection($0) }
            core.purgeParked()
            return writes
        }
        for write in writes { write.completion(.failure(write.details.failure(.lostInFlight))) }
    }

    /// Returns whether the transport is still usable. Call this only on the thread that delivers the transport's events,
    /// so that a rejected request is parked again before the next connection is reported.
    private func sendParked(_ unsent: Unsent) -> Bool {
        if unsent.owner?.hasEnded == true {
            withdraw(unsent.id)
            return true
        }
        return send(unsent.request, unsent.id, unsent.owner, from: .parked)
    }

    /// Removes and fails a request that is marked as sent, but was not passed to the transport.
    private func withdraw(_ id: RequestID) {
        let entry = core.withLock { core -> RequestTable.Entry? in
            // If the caller has just stopped waiting, the table still expects a response, which will never arrive.
            _ = core.requests.removeAbandoned(id)
            let isAwaited = core.requests.unmarkSent(id)
            guard isAwaited else { return nil }
            return core.requests.cancel(id)
        }
        entry?.completion(.failure(.withdrawn))
    }
}

extension Session.Core {
    /// Whether the session is connected, and is not about to replace that connection.
    var hasUsableConnection: Bool {
        if case .connected = connectionStatus { !lease.isReconnecting } else { false }
    }

    var hasRequestBacklog: Bool { hasUsableConnection && requests.backlog.parksRequests }

    var sendsRequests: Bool { hasUsableConnection && !requests.backlog.parksRequests }

    /// Whether there is a backlog, and the server keeps responding to the requests ahead of it.
    func isBacklogMoving(at now: Uptime) -> Bool { hasRequestBacklog && silence.length(at: now) < timeout / 4 }

    /// Sets whether the parked writes that cannot be repeated fail with the current connection.
    mutating func setParkedWritesBound(_ isBound: Bool) {
        for request in parked { requests.setBoundToConnection(isBound, for: request.id) }
    }

    /// Discards the parked requests whose callers have stopped waiting.
    mutating func purgeParked() { parked.removeAll { [requests] in !requests.contains($0.id) } }

    /// Removes the first parked request whose caller is still waiting, and marks it as sent. Call this until it returns
    /// `nil`, because there is no such request or the limit on requests in flight is reached.
    fileprivate mutating func takeNextParked() -> Session.Unsent? {
        requests.backlog.beginResuming()
        while requests.backlog.hasRoom, let next = parked.popFirst() {
            let isAwaited = requests.markSent(next.id)
            if isAwaited { return next }
        }
        requests.backlog.finishResuming(hasParkedRequests: !parked.isEmpty)
        // The latest response has counted the parked requests as pending. If all of them have been withdrawn, stop
        // expecting a response, or the server would appear to have stalled.
        if requests.count == 0 { recordResponse(at: .now) }
        return nil
    }

    fileprivate mutating func takeLeadingCredential() -> Session.Unsent? {
        while parked.first?.request.isCredential == true, let next = parked.popFirst() {
            let isAwaited = requests.markSent(next.id)
            if isAwaited { return next }
        }
        return nil
    }

    /// Parks a request that was marked as sent but that the transport did not accept.
    ///
    /// - Returns: If the request's caller has stopped waiting in the meantime, the handlers of the other subscribers
    ///   that relied on the request to set its watch.
    fileprivate mutating func requeue(
        _ unsent: Session.Unsent, from origin: Session.SendOrigin
    ) -> [WatchTable.ResponseHandler] {
        if let watch = requests.removeAbandoned(unsent.id) { return watches.withdraw(watch) }
        let isAwaited = requests.unmarkSent(unsent.id)
        guard isAwaited else { return [] }
        switch origin {
        case .parked: parked.prepend(unsent)
        case .submitted: parked.append(unsent)
        }
        return []
    }
}
