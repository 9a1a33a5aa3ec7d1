import Locking
import Logging
import ZooKeeper

extension Session {
    /// Abandons a create request whose outcome is unknown; see ``LateCreates``.
    ///
    /// - Parameters:
    ///   - path: The path in the request. No other create request may use it.
    ///   - remove: Called if the znode appears. It is kept until the session ends, so it must not retain the client.
    func abandonCreate(of path: NodePath, remove: @escaping @Sendable (NodePath) -> Void) {
        services.lateCreates.abandon(path, in: self, remove)
    }

    /// Deletes a znode whose name is never reused, and retries until it is deleted or the session ends.
    func deleteInBackground(_ node: NodePath, then deleted: @escaping @Sendable () -> Void = {}) {
        submitCounted(.delete(node, version: nil), deadline: .now + timeout) { [self] result in
            guard case .failure(let failure) = result, failure.code != .noNode else { return deleted() }
            if failure.code.isTransient {
                TimerThread.shared.schedule(at: .now + .milliseconds(100)) { [self] in
                    deleteInBackground(node, then: deleted)
                }
            } else if !failure.isTransient {
                if failure.code == .notAuthorized { services.orphans.add(String(node.name), at: node.parent ?? .root) }
                countOrphan(node, isNameKnown: true)
                logger.report(
                    .error, "could not delete an unused znode; it remains until the session ends",
                    metadata: ["zookeeper.lock.node": "\(node)", "zookeeper.lock.error": "\(failure.code)"])
            }
        }
    }
}

/// Performs the actions of a session's ``LateCreates``. It retains the session only until the session ends.
final class LateCreatesDriver: Sendable {
    typealias Removal = @Sendable (NodePath) -> Void

    private struct State {
        /// `nil` once the session has ended.
        var machine: LateCreates<Removal>? = LateCreates()
        var session: Session?
    }

    private let state = Locked(State())

    func abandon(_ path: NodePath, in session: Session, _ remove: @escaping Removal) {
        let isFirst = state.withLock { state in
            guard state.machine != nil, state.session == nil else { return false }
            state.session = session
            return true
        }
        if isFirst {
            let (_, status) = session.observe { [self] event in
                switch event {
                case .connected: post(.connected)
                case .ended: end()
                case .suspended, .shuttingDown: break
                }
            }
            if case .ended = status { end() }
        }
        post(.abandoned(path, remove))
    }

    private func end() { state.withLock { $0 = State(machine: nil) } }

    private func post(_ event: LateCreates<Removal>.Event) {
        let (actions, session) = state.withLock { ($0.machine?.handle(event) ?? [], $0.session) }
        guard let session else { return }
        for action in actions {
            switch action {
            case .send(let request):
                session.submit(request, deadline: .now + session.timeout) { [self] in post(.response($0)) }
            case .remove(let node, let remove): remove(node)
            case .startTimer:
                TimerThread.shared.schedule(at: .now + session.timeout / 2) { [self] in post(.timerFired) }
            case .reportOverflow:
                session.logger.report(
                    .warning,
                    "too many create requests were lost to track them all; if a server executes one of the oldest, its znode remains until the session ends"
                )
            }
        }
    }
}
