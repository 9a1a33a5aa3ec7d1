import Locking

/// Finds the cause of failures whose code alone would mislead.
extension Session {
    /// Completes a request that has failed.
    @inline(never) func rejected(
        _ refusal: Refusal, _ details: RequestTable.Details, _ completion: RequestTable.Completion?
    ) {
        // The server closes the connection next. The C client would reconnect and be rejected indefinitely.
        if refusal.code.requiresAuthentication, link == .connected { end(refusal.code) }
        if refusal.code.isBusy { carrier.bridge?.inbox.log.serverIsBusy(refusal.code) }
        guard let completion else { return }
        let failure = details.failure(refusal)
        guard refusal.mayBeLocalSession else { return completion(.failure(failure)) }
        // Outside a transaction, a follower reports the real reason. It checks the session before the path, and the
        // parent of this path does not exist, so nothing is created.
        let path = NodePath(unchecked: "/missing-\(UInt64.random(in: 0 ... .max))/probe")
        submit(.create(path, data: [], mode: .ephemeral, acl: [.open]), deadline: details.deadline.instant) { result in
            guard case .failure(let cause) = result, cause.code == .ephemeralOnLocalSession else {
                return completion(.failure(failure))
            }
            completion(.failure(cause))
        }
    }

    /// Ends a session whose negotiated timeout is too long to use.
    ///
    /// The peer is either a misconfigured server or another service whose bytes the C client took for a handshake. Only
    /// a server responds to a request. The link stays closed meanwhile, so no other request is sent.
    func rejectTimeout(_ timeout: Duration) {
        let (request, deadline) = (Request.exists(.root, watch: nil), Uptime.now + .seconds(5))
        let handler: @Sendable (RequestResult) -> Void = { [weak self] result in
            var isServer = true
            if case .failure(let failure) = result {
                isServer = failure.code.isAnswer || failure.code.isBusy || failure.code.requiresAuthentication
            }
            self?.end(isServer ? .invalidTimeout : .notZooKeeper)
        }
        let id = core.withLock { core in
            core.timeout = timeout
            armSweep(deadline, &core)
            return core.requests.insert(
                RequestTable.Entry(
                    completion: .handler(handler), details: .init(request, deadline: deadline, isSent: true)))
        }
        if let refusal = carrier.submit(request, id) { complete(id, .failure(refusal)) }
    }

    /// The detail for a request that has timed out; empty if no cause is known.
    var timeoutDetail: String {
        let causes = carrier.bridge?.inbox.failures.causes ?? []
        return causes.isEmpty ? "" : "the client has no connection (\(causes.joined(separator: "; ")))"
    }
}
