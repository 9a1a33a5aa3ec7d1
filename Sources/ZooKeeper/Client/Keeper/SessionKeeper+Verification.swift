import _ZooKeeperMutex
import Logging

/// Verifies a new session, which counts as connected only after a server has responded to one of its requests.
extension SessionKeeper {
    /// Checks whether the chroot exists. Any response marks the session as connected, even if the chroot is missing,
    /// although ``ZooKeeperClient/connect(_:)`` fails in that case.
    ///
    /// A connection alone is not enough, because any service can accept one and send bytes that the C client mistakes
    /// for a ZooKeeper handshake. A request is also the only way to detect a missing chroot.
    func verifySession(_ session: Session, epoch: UInt64) {
        // An unresponsive connection is closed within the session timeout, so use that as the deadline instead of the
        // configured request timeout.
        session.submit(.exists(.root, watch: nil), deadline: .now + session.timeout) {
            [weak self] result in
            guard let self else { return }
            switch result {
            case .success:
                completeConnect(session)
            case .failure(let failure) where failure.code == .notAuthorized:
                // Servers since 3.7.3, 3.8.4 and 3.9.2 return this error if the chroot exists but the client lacks
                // permission to read it.
                completeConnect(session)
            case .failure(let failure) where failure.code == .noNode:
                let error = ZooKeeperError(
                    .chrootMissing, operation: "connect", path: servers.chroot, detail: servers.missingChrootDetail)
                // Also log the error. A client that connects in the background throws none, and would take its locks
                // under the wrong chroot.
                logger.report(.error, "the client's chroot does not exist", metadata: ["zookeeper.error": "\(error)"])
                if core.withLock(\.hasFoundChroot) {
                    session.ensureExists(.root, data: [], acl: [.open], deadline: .now + session.timeout) { _ in }
                }
                failFirstConnection(error)
                markEstablished(session)
            case .failure:
                // If the connection was lost, the next one is verified when it opens. Otherwise the server was too
                // busy, so retry.
                TimerThread.shared.schedule(at: .now + .seconds(1)) { [weak self, reference = session.reference] in
                    guard let self, let session = reference.session, session.epoch == epoch,
                        session.connectionStatus == .connected
                    else {
                        return
                    }
                    if core.withLock({ $0.establishedSession !== session }) { verifySession(session, epoch: epoch) }
                }
            }
        }
    }

    private func completeConnect(_ session: Session) {
        let isFirst = core.withLock { !exchange(&$0.hasFoundChroot, with: true) }
        if isFirst, let warning = servers.chrootWarning { logger.report(.warning, "\(warning)") }
        markEstablished(session)
        firstConnectionResult.resolve(.success(()))
    }

    private func markEstablished(_ session: Session) {
        // The response can arrive before the thread that opened the session has adopted it, and observers of the
        // "connected" state need the session.
        adopt(session)
        core.withLock { core in
            core.establishedSession = session
            (core.rejection, core.causeOfLoss) = (nil, nil)
            core.rejectionCount = 0
            core.lostConnections = 0
        }
        advance(to: .connected, session)
    }
}
