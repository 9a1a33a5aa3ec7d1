import ZooKeeper
import _ZooKeeperMutex

/// Lets concurrent calls for the same path share a request, so that at most one is in flight.
///
/// Calls that arrive in the meantime share the next request. Each call therefore sees everything that its client had
/// written before it.
final class SharedRequests<Value: Sendable>: Sendable {
    typealias Request = @Sendable () async throws(ZooKeeperError) -> Value
    private typealias Wait = PlainWait<Result<Value, ZooKeeperError>>

    private struct Call: Sendable {
        let wait: Wait = Wait()
        let keepsPlace: Bool = ZooKeeperClient.keepsPlace
        /// Resolves if the call stops waiting.
        let hasLeft: Promise<Void> = Promise()
    }

    /// The calls that wait for the next request, for each path that has one in flight.
    private let waiting = Locked<[NodePath: [Call]]>([:])

    /// Sends `request` if none is in flight for `path`. Otherwise, waits for the result of the next one.
    func perform(_ operation: String, on path: NodePath, with client: ZooKeeperClient, _ request: @escaping Request)
        async throws(ZooKeeperError) -> Value
    {
        let queued = waiting.withLock { waiting -> Call? in
            // A path has an entry, even an empty one, for as long as it has a request in flight.
            guard let entry = waiting.index(forKey: path) else {
                waiting[path] = []
                return nil
            }
            let call = Call()
            waiting.values[entry].append(call)
            return call
        }
        guard let call = queued else {
            defer { sendNext(request, for: path, with: client) }
            return try await request()
        }
        call.wait.start(until: Self.endOfWait(for: call, on: client).map(Uptime.init)) { reason in
            let error =
                reason != .timedOut
                ? ZooKeeperError(.cancelled, operation: operation, path: path)
                : Timeout(path: path).requestError(operation, of: client)
            call.wait.finish(.failure(error))
            call.hasLeft.resolve(())
        }
        return try await call.wait.outcome().get()
    }

    /// A call that keeps its place leaves the request timeout to the shared request, whose error it receives.
    private static func endOfWait(for call: Call, on client: ZooKeeperClient) -> ContinuousClock.Instant? {
        if call.keepsPlace { return ZooKeeperClient.deadline }
        let limit = ContinuousClock.now + client.configuration.requestTimeout
        return min(ZooKeeperClient.deadline ?? limit, limit)
    }

    /// Sends one request for all calls that are still waiting, if there are any.
    private func sendNext(_ request: @escaping Request, for path: NodePath, with client: ZooKeeperClient) {
        let calls = waiting.withLock { waiting in
            let calls = (waiting.removeValue(forKey: path) ?? []).filter { $0.wait.interruption == nil }
            // An empty entry shows later calls that a request is in flight.
            if !calls.isEmpty { waiting[path] = [] }
            return calls
        }
        guard !calls.isEmpty else { return }
        // No single call's deadline or cancellation may end the request.
        Task.detached { [self] in
            let result = await Self.result(of: request, for: calls, with: client)
            sendNext(request, for: path, with: client)
            for call in calls { call.wait.finish(result) }
        }
    }

    /// Performs the shared request. If it keeps its place in a backlog, it does so only until all calls have left.
    private static func result(of request: @escaping Request, for calls: [Call], with client: ZooKeeperClient) async
        -> Result<Value, ZooKeeperError>
    {
        let keepsPlace = calls.contains(where: \.keepsPlace) && client.currentSession?.hasRequestBacklog == true
        guard keepsPlace else { return await Result(awaiting: request) }

        let response = Task { await ZooKeeperClient.keepingPlace { await Result(awaiting: request) } }
        let monitor = Task {
            for call in calls { _ = await call.hasLeft.valueUnlessCancelled() }
            response.cancel()
        }
        defer { monitor.cancel() }
        return await response.value
    }
}
