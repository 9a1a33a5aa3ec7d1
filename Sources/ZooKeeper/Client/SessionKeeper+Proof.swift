import Locking
import Logging

/// A session counts as connected once a server has answered a request in it.
extension SessionKeeper {
    /// Asks for the root of the client. The session counts as connected once a server has answered, even if the root is
    /// missing; ``ZooKeeperClient/connect(_:)`` fails in that case.
    ///
    /// A connection alone proves little: anything can accept one and send bytes that the C client takes for
    /// ZooKeeper's. And only an answer shows that the root is missing.
    func probe(_ session: Session, epoch: UInt64) {
        // A silent connection breaks within the session timeout, which is why the deadline does not depend on the
        // request timeout of the configuration.
        session.submit(.exists(.root, watch: nil), deadline: .now + session.timeout) {
            [weak self] result in
            guard let self else { return }
            switch result {
            case .success:
                confirm(session)
            case .failure(let failure) where failure.code == .notAuthorized:
                // Servers from 3.7.3, 3.8.4 and 3.9.2 on answer this if the root exists but this client may not read
                // it.
                confirm(session)
            case .failure(let failure) where failure.code == .noNode:
                let error = ZooKeeperError(
                    .chrootMissing, operation: "connect", path: servers.chroot,
                    detail: "the root of this client does not exist. If its name is right, create it with "
                        + "`ZooKeeperClient.createRoot(configuration)` or `zklock create-root --servers \(servers)`")
                // A client that connects in the background throws no error, and would lock below the wrong root.
                logger.report(.error, "the client's root is missing", metadata: ["zookeeper.error": "\(error)"])
                if core.withLock(\.hasWorked) {
                    session.ensureExists(.root, data: [], acl: [.open], deadline: .now + session.timeout) { _ in }
                }
                failFirst(error)
                prove(session)
            case .failure:
                // If the connection broke, the next one is probed. Otherwise the server was too busy, and is asked
                // again.
                TimerThread.shared.schedule(at: .now + .seconds(1)) { [weak self, weak session] in
                    guard let self, let session, session.epoch == epoch, session.link == .connected else { return }
                    if core.withLock({ $0.answered !== session }) { probe(session, epoch: epoch) }
                }
            }
        }
    }

    private func confirm(_ session: Session) {
        core.withLock { $0.hasWorked = true }
        prove(session)
        first.resolve(.success(()))
    }

    private func prove(_ session: Session) {
        // The answer may arrive before the thread that opened the session has adopted it, and observers of "connected"
        // need the session.
        adopt(session)
        core.withLock { core in
            core.answered = session
            core.rejection = nil
            core.refusals = 0
            core.lostConnections = 0
        }
        advance(to: .connected, session)
    }
}
