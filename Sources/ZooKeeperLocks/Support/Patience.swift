import ZooKeeper

/// How long a recipe goes on asking servers that do not answer.
enum Patience: Sendable {
    /// One answer, for callers that do not wait for other processes.
    case oneAnswer
    case until(ContinuousClock.Instant)
    case unlimited
    case whileHeld(Lease)

    init(_ timeout: Duration?) {
        switch timeout {
        case nil: self = .unlimited
        case .zero?: self = .oneAnswer
        case let timeout?: self = .until(.now + timeout.bounded)
        }
    }

    var deadline: ContinuousClock.Instant? { if case .until(let deadline) = self { deadline } else { nil } }

    /// Asks again while the servers do not answer, and throws errors as a lock does. Gives up if the service of the
    /// calling task is asked to shut down, unless something is held.
    ///
    /// - Parameters:
    ///   - path: The path of the recipe.
    ///   - lock: The path of the lock that the caller waits for; `nil` for `path`.
    func ask<R>(
        about path: NodePath, lock: NodePath? = nil, _ question: () async throws(ZooKeeperError) -> R
    ) async throws(LockError) -> R {
        while true {
            if case .whileHeld(let lease) = self { try lease.checkHeld() }
            do throws(ZooKeeperError) {
                return try await ZooKeeperClient.answering(by: deadline, question)
            } catch {
                if error.code == .cancelled { throw .cancelled(path) }
                guard error.isRetriable else { throw .session(error) }
                switch self {
                case .oneAnswer: throw .session(error)
                case .until, .unlimited:
                    guard ServiceShutdown.hasBegun, !ShutdownExemption(for: [lock ?? path], on: nil).fromService else {
                        break
                    }
                    throw .session(RequestFailure.shuttingDown.error(operation: "acquire", path: path))
                case .whileHeld: break
                }
                if let deadline, ContinuousClock.now >= deadline {
                    throw .timedOut(lock ?? path, ahead: nil, holder: nil)
                }
                await error.pauseIfBusy()
            }
        }
    }
}
