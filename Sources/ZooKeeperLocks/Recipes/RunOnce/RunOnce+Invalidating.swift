public import ZooKeeper

extension RunOnce {
    /// Invalidates the stored result and any computation in progress. Later calls receive a result whose computation
    /// started after the invalidation. Before the behaviour version `.v3`, so do the calls in progress.
    ///
    /// The invalidation takes effect immediately for this client and for every computing process. A client that only
    /// reads the result can still get the old one from a server that has not yet applied the invalidation. The lag is
    /// usually about a millisecond, but can last for seconds if that server is partitioned from the ensemble. If a
    /// stale result is unacceptable, call `ZooKeeperClient.sync(_:)` before ``current()`` or
    /// ``value(timeout:isolation:file:line:_:)``. Those methods do not sync by default, because it costs an extra round
    /// trip.
    ///
    /// The call retries after connection loss, for up to the client's request timeout.
    ///
    /// - Throws: `ZooKeeperError` with the code `notAuthorized`, with `invalidArgument` if the result's znode contains
    ///   another application's data, or one of the errors common to all requests. If `outcomeIsUnknown` is set, call
    ///   this method again.
    public func invalidate() async throws(ZooKeeperError) {
        let run = RandomUUID.next()
        let record = RunOnceRecord(.invalidated, run: run, owner: .current(label: options.label)).data
        let plan = CallPlan(within: client.configuration.requestTimeout)
        // The first conflict brings the server up to date, so the next two are writes that follow this call. The later
        // of them is an invalidation, or the result of a computation that began after the earlier one.
        var conflicts = 0
        while conflicts < 3 {
            do throws(ZooKeeperError) {
                return try await plan.repeating(until: plan.deadline?.instant) { () async throws(ZooKeeperError) in
                    let snapshot = try await readResultForWriting()
                    // An earlier attempt wrote this record, but its response was lost.
                    if snapshot.record?.run == run { return }
                    if snapshot.exists {
                        try await client.set(result, data: record, version: snapshot.version)
                    } else {
                        try await client.create(result, data: record, acl: options.acl)
                    }
                }
            } catch {
                switch error.code {
                // If the path does not exist, there is no result or computation to invalidate.
                case .noNode where error.operation == "create": return
                // Another client changed the znode first, possibly by storing a result, so try again.
                case .noNode, .nodeExists, .badVersion: conflicts += 1
                default: throw error
                }
            }
        }
    }
}
