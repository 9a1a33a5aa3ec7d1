public import ZooKeeper

extension RunOnce {
    /// Invalidates the result, or the one that is being computed. Calls made from now on get a result whose computation
    /// began after this call. A computation that is under way is repeated by the process that runs it.
    ///
    /// This takes effect at once for this client, and for all processes that compute. A client that only reads the
    /// result may still get the old one from a server that has not heard of the invalidation yet. That mostly lasts for
    /// about a millisecond, but for seconds if the server is cut off from the others. Callers that cannot use an old
    /// result call `ZooKeeperClient.sync(_:)` before ``current()`` or ``value(timeout:isolation:file:line:_:)``. That
    /// costs one round trip, which all other callers save.
    ///
    /// The call goes on through lost connections, for at most the client's request timeout.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized`, `invalidArgument` if data of another program is in the place of
    ///   the result, or what any request may throw. If `outcomeIsUnknown` is set, call the method again.
    public func invalidate() async throws(ZooKeeperError) {
        let run = RandomUUID.next()
        let record = RunOnceRecord(.invalidated, run: run, owner: .current(label: options.label)).data
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        while true {
            do throws(ZooKeeperError) {
                return try await ZooKeeperClient.answering(by: deadline) { () async throws(ZooKeeperError) in
                    let view = try await lookForOwn()
                    // An earlier attempt has written it, and its answer was lost.
                    if view.record?.run == run { return }
                    if view.exists {
                        try await client.set(result, data: record, version: view.version)
                    } else {
                        try await client.create(result, data: record, acl: options.acl)
                    }
                }
            } catch {
                switch error.code {
                // Without the path there is no result, and no computation either.
                case .noNode where error.operation == "create": return
                // Somebody else was faster, perhaps with a result.
                case .noNode, .nodeExists, .badVersion: break
                default:
                    guard error.isRetriable, ContinuousClock.now < deadline else { throw error }
                    await error.pauseIfBusy()
                }
            }
        }
    }
}
