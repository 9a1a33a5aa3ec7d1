import _ZooKeeperMutex

/// Completes requests, and records what their responses show about the connection and the lease.
extension Session {
    /// Handles a response from the transport.
    package func complete(_ id: RequestID, _ result: Result<Reply, TransportError>) {
        complete(id, result, isEvent: true)
    }

    /// - Parameter isEvent: Whether the transport is delivering the result, in order with its connection changes.
    func complete(_ id: RequestID, _ result: Result<Reply, TransportError>, isEvent: Bool) {
        let failure: ZooKeeperError.Code? = if case .failure(let error) = result { error.code } else { nil }
        let isFromServer = isEvent && failure != .connectionLost
        let now = Uptime.now
        var completion: RequestTable.Completion?
        var followers: [WatchTable.ResponseHandler] = []
        var mayBeStale = false
        var resumesSending = false
        defer { if resumesSending { resumeSending() } }

        let completed = core.withLock { core -> RequestTable.Details? in
            let removed = core.requests.remove(id, completion: &completion)
            resumesSending = core.requests.backlog.canResume && isFromServer && core.hasUsableConnection
            if isFromServer || (!isEvent && core.requests.count == 0) { core.recordResponse(at: now) }
            guard let details = removed else { return nil }

            if failure?.isServerResponse != false {
                core.recordRoundTrip(of: details, hasSucceeded: failure == nil, isAwaited: completion != nil, at: now)
            }
            guard completion != nil || details.watch != nil else { return nil }

            mayBeStale = core.freshness.recordResult(of: details, failure: failure)
            if let watch = details.watch {
                followers = core.watches.recordResponse(watch, failure: failure, isStale: mayBeStale)
            }
            if core.silence.isCatchingUp(at: now), !core.lease.isStuck, !core.lease.isReconnecting {
                core.silence.endOutageIfCaughtUp(at: now, pending: core.requests.count)
            }
            return details
        }
        guard let details = completed else { return }

        metrics?.recordRequest(isWrite: details.isWrite, duration: now - details.start)
        if mayBeStale {
            completion?(.failure(.staleRead))
            for handler in followers { handler(.failure(.staleRead)) }
            return
        }
        switch result {
        case .success(let reply): completion?(.success(reply))
        case .failure(let error): completeFailedRequest(error, details, completion)
        }
        for handler in followers { handler(result.map { _ in }.mapError { RequestFailure($0.code) }) }
    }
}

extension Session.Core {
    mutating func recordResponse(at now: Uptime) {
        if case .connected = connectionStatus { silence.recordResponse(at: now, pending: requests.count) }
    }

    /// A response extends the lease even if its caller has stopped waiting, as most callers of an overloaded client have.
    fileprivate mutating func recordRoundTrip(
        of request: RequestTable.Details, hasSucceeded: Bool, isAwaited: Bool, at now: Uptime
    ) {
        let sent = request.resumed ?? request.start
        lease.recordResponse(from: sent, to: now, isQuorumWrite: request.isWrite && hasSucceeded)
        if request.isWrite, isAwaited, !request.hasPassedParkedRequests { writeLatency = now - request.start }
    }
}
