/// Requests for callers that have their own deadline. The deadline applies if it is earlier than the request timeout.
extension ZooKeeperClient {
    /// The deadline for all requests made by the current task.
    @TaskLocal package static var deadline: ContinuousClock.Instant?

    /// Whether the current task runs a step of a recipe that repeats its requests after a timeout.
    @TaskLocal package static var keepsPlace: Bool = false

    /// The deadline of a request that the current task makes now.
    var requestDeadline: RequestDeadline {
        let timeout = configuration.requestTimeout
        let own: RequestDeadline = Self.keepsPlace ? .keepingPlace(after: timeout) : .firm(after: timeout)
        return own.limited(by: Self.deadline)
    }

    /// Runs `body`, whose requests keep their place in a backlog; see ``RequestDeadline``. The task's ``deadline`` and its
    /// cancellation still end them. `body` must run no code of the application.
    package static func keepingPlace<R, Failure>(
        isolation: isolated (any Actor)? = #isolation, _ body: () async throws(Failure) -> R
    ) async throws(Failure) -> R {
        let result = await $keepsPlace.withValue(true) { () async -> Result<R, Failure> in
            // Without this capture, the closure would leave the caller's actor.
            _ = isolation
            do throws(Failure) {
                return .success(try await body())
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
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
        for isFirstWrite in [true, false] {
            let (reply, begin) = try await perform(request.operation, parent, mayRepeat: true) { session, deadline in
                let begin = ContinuousClock.now
                return await session.perform(request, deadline: deadline).map { ($0, begin) }
            }
            guard case .committed(let results) = reply,
                let stat = results.lazy.compactMap({ if case .set(let stat) = $0 { stat } else { nil } }).first
            else { throw unexpectedResponse(request) }
            let latency = ContinuousClock.now - begin
            if isFirstWrite, latency >= .milliseconds(ServerClock.tolerance) { continue }
            return serverClock.record(.init(zxid: stat.mzxid, time: stat.mtime), sentAt: begin, latency: latency)
        }
    }
}
