/// Reads that reflect all earlier writes, even through a server that lags behind.
extension ZooKeeperClient {
    /// Waits until the server that this client is connected to has caught up with the leader. The next read then sees
    /// everything that other clients wrote before this call.
    ///
    /// The call sends a transaction that changes nothing, because even a replaced leader responds to ZooKeeper's `sync`
    /// request. It therefore costs as much as a write, but needs no permission, and `path` need not exist.
    ///
    /// With `audit.enable=true`, the servers log some of the library's transactions as errors, with
    /// `operation=multiOperation` and `result=failure`. Those transactions are meant to fail, because they test a
    /// permission or bring a lagging server up to date without changing any data. The library sends them when it polls
    /// a busy lock, and before it creates a path with a restricted ACL. If the client may not read its chroot, this
    /// method, the readiness check and some reconnects also cause such an entry, although they succeed. Monitor the
    /// clients' metrics and logs instead.
    public func sync(_ path: NodePath = .root) async throws(ZooKeeperError) {
        try await perform("sync", path, mayRepeat: true) { session, deadline -> Result<Void, RequestFailure> in
            let result = await session.perform(.emptyWrite, deadline: deadline)
            return Self.outcome(ofSync: result)
        }
    }

    /// Combines ``sync(_:)`` and ``getIfExists(_:)`` in one round trip, or up to two if it shares its write.
    package func getAfterSync(_ path: NodePath) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat)? {
        leaseDemand.recordRead()
        return try await perform("get", path, mayRepeat: true) {
            session, deadline -> Result<(data: [UInt8], stat: Stat)?, RequestFailure> in
            let write = await session.syncs.write(
                in: session, deadline: deadline, timeout: configuration.requestTimeout)
            // A parked write must not outlast its calls.
            defer { write.leave(session) }
            let read = await session.perform(.get(path, watch: nil), deadline: deadline)
            if case .failure(let failure) = read, failure.code != .noNode { return .failure(failure) }
            // Responses arrive in order, but the read overtakes a write that was throttled or lost with its connection.
            return Self.outcome(ofSync: await write.result.value()).map {
                if case .success(.data(let data, let stat)) = read { (data, stat) } else { nil }
            }
        }
    }

    /// Any response shows that the server has caught up, even if the transaction's check has failed.
    private static func outcome(ofSync result: RequestResult) -> Result<Void, RequestFailure> {
        guard case .failure(var failure) = result, !result.isResponse else { return .success(()) }
        failure.outcomeIsUnknown = false
        failure.failedOperation = nil
        return .failure(failure)
    }
}
