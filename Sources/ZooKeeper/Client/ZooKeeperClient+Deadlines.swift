/// Requests for callers that have their own deadline. The deadline applies if it is earlier than the request timeout.
extension ZooKeeperClient {
    /// The deadline for all requests made by the current task.
    @TaskLocal package static var deadline: ContinuousClock.Instant?

    /// Whether the current task records finished work; see ``Session/cleanupDeadline(after:)``.
    @TaskLocal package static var isRecordingWork: Bool = false

    /// The deadline of a request that the current task makes now.
    var requestDeadline: ContinuousClock.Instant {
        var timeout = ContinuousClock.now + configuration.requestTimeout
        if Self.isRecordingWork, let session = currentSession {
            timeout = session.cleanupDeadline(after: configuration.requestTimeout)
        }
        return Self.deadline.map { min($0, timeout) } ?? timeout
    }

    /// Applies a deadline to all requests that `body` makes. Each request fails with `requestTimedOut` at `deadline`,
    /// or when its request timeout expires if that is earlier.
    package static func withDeadline<R>(
        _ deadline: ContinuousClock.Instant?, _ body: () async throws(ZooKeeperError) -> R
    ) async throws(ZooKeeperError) -> R {
        guard let deadline else { return try await body() }
        let result = await $deadline.withValue(deadline) { () async -> Result<R, ZooKeeperError> in
            do throws(ZooKeeperError) {
                return .success(try await body())
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    /// Reads the current time from the servers and records it in ``serverClock``.
    ///
    /// This method creates and deletes a znode in a single transaction, so no other client sees the znode and no
    /// existing znode is modified. It retries after a lost connection or an expired session.
    ///
    /// - Parameter parent: The parent of the temporary znode.
    /// - Throws: ``ZooKeeperError`` with the code `noNode`, `notAuthorized` if this client is not allowed to create or
    ///   delete children of `parent`, or one of the errors common to all requests. Never throws `connectionLost`.
    package func readServerClock(below parent: NodePath) async throws(ZooKeeperError) {
        let node = parent.appending(unchecked: "time")
        var transaction = Transaction()
        transaction.create(node)
        // Only the result of `set` includes a timestamp.
        transaction.set(node, data: [])
        transaction.delete(node)
        let request = Request.commit(transaction.operations)
        if let error = request.validationError(prefixLength: keeper.directory.prefixLength) { throw error }
        // A slow write does not show when the leader read its clock, so it is repeated once.
        for mayRepeat in [true, false] {
            let (reply, begin) = try await perform(request.operation, parent, mayRepeat: true) { session, deadline in
                let begin = ContinuousClock.now
                return await session.perform(request, deadline: deadline).map { ($0, begin) }
            }
            guard case .committed(let results) = reply,
                let stat = results.lazy.compactMap({ if case .set(let stat) = $0 { stat } else { nil } }).first
            else { throw unexpectedResponse(request) }
            let latency = ContinuousClock.now - begin
            if mayRepeat, latency >= .milliseconds(ServerClock.tolerance) { continue }
            return serverClock.record(.init(zxid: stat.mzxid, time: stat.mtime), sentAt: begin, latency: latency)
        }
    }
}
