import ZooKeeper
import _ZooKeeperMutex

/// Lets concurrent calls for the same path share a request, so that at most one is in flight.
///
/// Calls that arrive in the meantime share the next request. Each call therefore sees everything that its client had
/// written before it.
final class SharedRequests<Value: Sendable>: Sendable {
    typealias Request = @Sendable () async throws(ZooKeeperError) -> Value
    private typealias Wait = PlainWait<Result<Value, ZooKeeperError>>

    /// The calls that wait for the next request, for each path that has one in flight.
    private let waiting = Locked<[NodePath: [Wait]]>([:])

    func perform(_ operation: String, on path: NodePath, with client: ZooKeeperClient, _ request: @escaping Request)
        async throws(ZooKeeperError) -> Value
    {
        let wait = Wait()
        let isFirst = waiting.withLock { waiting in
            guard waiting[path]?.append(wait) == nil else { return false }
            waiting[path] = []
            return true
        }
        if isFirst {
            defer { sendNext(request, for: path) }
            return try await request()
        }
        let limit = ContinuousClock.now + client.configuration.requestTimeout
        wait.start(until: Uptime(min(ZooKeeperClient.deadline ?? limit, limit))) { reason in
            let error =
                reason != .timedOut
                ? ZooKeeperError(.cancelled, operation: operation, path: path)
                : Timeout(path: path).requestError(operation, of: client)
            wait.finish(.failure(error))
        }
        return try await wait.outcome().get()
    }

    private func sendNext(_ request: @escaping Request, for path: NodePath) {
        let calls = waiting.withLock { waiting in
            let calls = waiting[path, default: []].filter { $0.interruption == nil }
            waiting[path] = calls.isEmpty ? nil : []
            return calls
        }
        guard !calls.isEmpty else { return }
        // No single call's deadline or cancellation may end the request.
        Task.detached { [self] in
            let result = await Result(awaiting: request)
            sendNext(request, for: path)
            for call in calls { call.finish(result) }
        }
    }
}
