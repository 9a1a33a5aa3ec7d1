import ZooKeeper

/// How long a recipe keeps retrying a request while the server does not respond.
enum RetryDeadline: Sendable {
    /// No retries, for callers that do not wait for other processes.
    case singleAttempt
    case until(ContinuousClock.Instant)
    case unlimited
    case whileHeld(Lease)

    init(_ timeout: Duration?) {
        switch timeout {
        case nil: self = .unlimited
        case .zero?: self = .singleAttempt
        case let timeout?: self = .until(.now + timeout.bounded)
        }
    }

    var deadline: ContinuousClock.Instant? { if case .until(let deadline) = self { deadline } else { nil } }

    /// Runs `request`, retrying while the server does not respond, and converts failures to ``LockError``. Stops
    /// retrying when the calling task's service begins a graceful shutdown, unless the task holds a lock or a batch.
    ///
    /// - Parameters:
    ///   - client: The client that `request` uses.
    ///   - path: The path of the recipe.
    ///   - lock: The path of the lock that the caller is waiting for, or `nil` to use `path`.
    func perform<R>(
        with client: ZooKeeperClient, on path: NodePath, lock: NodePath? = nil,
        _ request: () async throws(ZooKeeperError) -> R
    ) async throws(LockError) -> R {
        let deadline = if case .singleAttempt = self { client.behavior.responseDeadline } else { deadline }
        while true {
            if case .whileHeld(let lease) = self { try lease.checkHeld() }
            do throws(ZooKeeperError) {
                return try await ZooKeeperClient.withDeadline(deadline, request)
            } catch {
                if error.code == .cancelled { throw .cancelled(path) }
                guard error.isRetriable else { throw .session(error) }
                switch self {
                case .singleAttempt: throw .session(error)
                case .until, .unlimited:
                    guard ServiceShutdown.hasBegun, !ShutdownExemption(for: [lock ?? path], on: nil).fromService else {
                        break
                    }
                    throw .session(RequestFailure.shuttingDown.error(operation: "acquire", path: path))
                case .whileHeld: break
                }
                if let deadline, ContinuousClock.now >= deadline {
                    guard let cause = error.code.isBusy ? error.code : error.causeOfTimeout else {
                        throw Timeout(path: lock ?? path).error(of: client)
                    }
                    let detail = "the timeout expired: " + (cause.isBusy ? cause.advice : error.detail)
                    throw client.behavior.error(
                        forTimeout: .timeout(causedBy: cause, operation: error.operation, path: path, detail: detail))
                }
                await error.pauseIfBusy()
            }
        }
    }
}
