import Logging
import ZooKeeper
import _ZooKeeperMutex

extension Session {
    /// Abandons a create request whose outcome is unknown, and deletes its znode if it appears; see ``LeftoverNodes``.
    ///
    /// - Parameters:
    ///   - path: The path in the request. No other create request may use it.
    ///   - deletes: Pass `false` if `completion` removes the znode instead.
    ///   - completion: It is kept until the session ends, so it must not retain the client.
    func abandonCreate(
        of path: NodePath, deletes: Bool = true, completion: @escaping LeftoverNodesDriver.Completion = { _ in }
    ) {
        services.leftovers.post(.abandoned(path, completion, deletes: deletes), in: self)
    }

    /// Deletes a znode whose name is never reused, and retries until it is deleted or the session ends.
    func discard(_ node: NodePath, completion: @escaping LeftoverNodesDriver.Completion = { _ in }) {
        services.leftovers.post(.discarded(node, completion), in: self)
    }

    /// Logs and counts a znode that cannot be deleted.
    ///
    /// - Parameter isNameKnown: Whether `node` includes the sequence number.
    func reportOrphan(_ node: NodePath, isNameKnown: Bool, _ failure: RequestFailure) {
        countOrphan(node, isNameKnown: isNameKnown)
        logger.report(
            .error, "could not delete a contender's znode; it may remain until the session ends",
            metadata: [
                "zookeeper.lock.path": "\(node.parent ?? .root)", "zookeeper.lock.node": "\(node.name)",
                "zookeeper.lock.error": "\(failure.code)",
            ])
    }
}

/// Performs the actions of a session's ``LeftoverNodes``. It retains the session only until the session ends.
final class LeftoverNodesDriver: Sendable {
    typealias Completion = @Sendable (Result<Void, RequestFailure>) -> Void

    struct State {
        var nodes = LeftoverNodes<Completion>()
        fileprivate var session: Session?
        fileprivate var isObserving = false
    }

    let state = Locked(State())

    func post(_ event: LeftoverNodes<Completion>.Event, in session: Session) {
        let wasObserving = state.withLock { state in
            if !state.isObserving { state.session = session }
            return exchange(&state.isObserving, with: true)
        }
        if !wasObserving {
            let (_, status) = session.observe { [self] event in
                if case .connected = event { post(.connected) }
                if case .ended(let code) = event { post(.sessionEnded(code)) }
            }
            if case .ended(let code) = status { post(.sessionEnded(code)) }
        }
        post(event)
    }

    private func post(_ event: LeftoverNodes<Completion>.Event) {
        let (actions, session) = state.withLock { state in
            if case .sessionEnded = event { state.session = nil }
            return (state.nodes.handle(event), state.session)
        }
        for action in actions {
            // A completion is called even after the session has ended. All other actions need the session.
            if case .finish(_, let completion, let result) = action { completion(result) }
            guard let session else { continue }
            switch action {
            case .send(let query):
                session.submitCounted(query.request, deadline: .keepingPlace(after: session.timeout)) {
                    [self] in
                    post(.response(query, $0))
                }
            case .startTimer:
                TimerThread.shared.schedule(at: .now + session.timeout / 2) { [self] in post(.timerFired) }
            case .pause(let pause):
                TimerThread.shared.schedule(at: .now + pause.length(session.timeout)) { [self] in post(.paused) }
            case .reportOrphan(let node, let failure): session.reportOrphan(node, isNameKnown: true, failure)
            case .reportOverflow:
                session.logger.report(
                    .warning,
                    "too many create requests were lost to track them all; if a server executes one of the oldest, its znode remains until the session ends"
                )
            case .finish: break
            }
        }
    }
}
