import _ZooKeeperMutex

/// Determines the real cause of failures whose error code alone would be misleading.
extension Session {
    /// Completes a request that has failed.
    @inline(never) func completeFailedRequest(
        _ error: TransportError, _ details: RequestTable.Details, _ completion: RequestTable.Completion?
    ) {
        // The server closes the connection next. The transport would reconnect and be rejected indefinitely.
        if error.code.requiresAuthentication, connectionStatus == .connected { end(error.code) }
        // A late handshake has taken the session to another server. Only a new handshake takes it back.
        if error.code == .sessionMoved { transport.network?.leaveServer(because: .sessionMoved) }
        if error.code.isBusy {
            core.withLock { $0.lastBusyResponse = (error.code, .now) }
            transport.network?.log.reportBusyServer(error.code)
        }
        guard let completion else { return }
        var failure = details.failure(error)
        if error.code == .notAuthorized { failure.passwordFlaw = passwordFlaw }
        failure.lacksIdentity = error.lacksIdentity
        guard error.mayBeLocalSession else { return completion(.failure(failure)) }
        // In a transaction, a follower rejects a local session with the same code as an expired one. For a single
        // create, the codes differ. The parent of this path does not exist, so nothing is created.
        let path = NodePath(unchecked: "/missing-\(UInt64.random(in: 0 ... .max))/probe")
        submit(.create(path, data: [], mode: .ephemeral, acl: [.open]), deadline: details.deadline) {
            [failure] result in
            guard case .failure(let cause) = result, cause.code == .ephemeralOnLocalSession else {
                return completion(.failure(failure))
            }
            completion(.failure(cause))
        }
    }

    /// Ends a session whose negotiated timeout is too long to use.
    ///
    /// The peer is either a misconfigured server or another service whose bytes the C client mistook for a handshake.
    /// This method sends a request to distinguish the two, because only a real server responds to it. The session is
    /// not marked as connected in the meantime, so no other request is sent.
    func rejectTimeout(_ timeout: Duration) {
        core.withLock { $0.timeout = timeout }
        submitWithoutParking(.exists(.root, watch: nil), within: .seconds(5)) { [weak self] result in
            var isServer = true
            if case .failure(let failure) = result {
                isServer = failure.code.isServerResponse || failure.code.isBusy || failure.code.requiresAuthentication
            }
            self?.end(isServer ? .invalidTimeout : .notZooKeeper)
        }
    }

    /// Returns the failure of TLS or SASL that ended the session with this code, if there was one.
    func rejection(with code: ZooKeeperError.Code) -> ZooKeeperError? {
        transport.network?.rejection.flatMap { $0.code == code ? $0 : nil }
    }

    /// The code of a temporary rejection in the last two seconds, which is longer than any pause between retries.
    var recentBusyCode: ZooKeeperError.Code? {
        core.withLock { $0.lastBusyResponse.flatMap { .now - $0.time < .seconds(2) ? $0.code : nil } }
    }

    static let backlogDetail: String =
        "this client has more requests than the servers or the network can handle; send fewer at a time"

    /// The error detail for a request that has timed out, or an empty string if no cause is known.
    package var timeoutDetail: String {
        if hasRequestBacklog, !hasRecentOutage { return Self.backlogDetail }
        let causes = transport.network?.connectionFailures.map(\.description) ?? []
        return causes.isEmpty ? "" : "the client has no connection (\(causes.joined(separator: "; ")))"
    }
}
