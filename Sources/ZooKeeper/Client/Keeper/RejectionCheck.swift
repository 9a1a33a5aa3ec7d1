import Logging
import _ZooKeeperMutex

/// Uses a temporary session to detect that the servers are rejecting the client's session permanently.
///
/// A server rejects any client that has seen a later transaction than the server's own latest one. This happens if the
/// server has lost its data, was restored from a backup or belongs to another ensemble. The server closes the
/// connection without an error, and the transport retries. That looks like an outage, during which the client must keep
/// its session because it may still be alive on the servers. The temporary session distinguishes the two cases, because servers
/// that reject only the old session will accept a new one.
final class RejectionCheck: Sendable {
    private let directory: ServerDirectory
    private let factory: SessionFactory
    private let current = Locked<Session?>(nil)

    init(_ directory: ServerDirectory, _ factory: SessionFactory) {
        self.directory = directory
        self.factory = factory
    }

    /// Returns how long a session must be disconnected before a temporary session is opened. The temporary session must then stay connected for
    /// the same time while the session remains disconnected.
    ///
    /// This is long enough for the transport to abandon a server that accepts connections but never responds, which
    /// takes two thirds of the session timeout, and to try the next one.
    private static func checkDelay(_ session: Session) -> Duration { session.timeout * 3 / 4 }

    /// Schedules a check, which opens a temporary session if the client is still disconnected after the delay.
    ///
    /// - Parameter epoch: The number of the connection that was lost.
    func schedule(for session: Session, epoch: UInt64) {
        TimerThread.shared.schedule(at: .now + Self.checkDelay(session)) { [weak self, reference = session.reference] in
            guard let self, let session = reference.session, session.hasLostConnection(epoch) else { return }
            DetachedThread.start("zk-probe") { self.openTemporary(for: session, epoch) }
        }
    }

    /// Opens a temporary session to find out whether the servers are down or reject only `session`.
    ///
    /// - Parameter lostEpoch: The number of the connection that `session` has lost.
    private func openTemporary(for session: Session, _ lostEpoch: UInt64) {
        let servers = directory.servers
        guard
            let temporary = factory.openTemporary(
                to: session.transport.network?.targets ?? [],
                observer: { [weak self, reference = session.reference] temporary, event in
                    guard let self, let session = reference.session else { return }
                    temporaryChanged(temporary, event, for: session, lostEpoch)
                })
        else { return schedule(for: session, epoch: lostEpoch) }
        // The session may reconnect at any time, and `stop()` then ends only a temporary session that is already stored. Check both
        // before and after storing this one.
        if session.hasLostConnection(lostEpoch) { replaceTemporary(with: temporary) }
        directory.applyMissedUpdate(to: temporary, openedWith: servers)
        if !session.hasLostConnection(lostEpoch) { temporary.end(.closed) }
    }

    /// Handles an event of the temporary session. One that fails is replaced, unlike one that the client has closed.
    private func temporaryChanged(
        _ temporary: Session, _ event: Session.Event, for session: Session, _ lostEpoch: UInt64
    ) {
        switch event {
        case .connected(let temporaryEpoch): verifyTemporary(temporary, temporaryEpoch, for: session, lostEpoch)
        case .suspended:
            // The servers may also have lost transactions that the temporary session has seen, and would then reject it too. Start
            // a new temporary session, which has seen none.
            temporary.end(.closed)
            schedule(for: session, epoch: lostEpoch)
        case .ended(let code) where code != .closed:
            schedule(for: session, epoch: lostEpoch)
        case .ended, .shuttingDown: break
        }
    }

    /// Sends a request on the temporary session, because any service can accept a connection. Retries if the server is too busy.
    private func verifyTemporary(
        _ temporary: Session, _ temporaryEpoch: UInt64, for session: Session, _ lostEpoch: UInt64
    ) {
        guard temporary.isConnected(epoch: temporaryEpoch) else { return }
        temporary.submit(.exists(.root, watch: nil), deadline: .firm(after: temporary.timeout)) { [weak self] result in
            guard let self else { return }
            if result.isResponse { return expireIfStillRejected(session, lostEpoch, with: temporary, temporaryEpoch) }
            TimerThread.shared.schedule(at: .now + .seconds(1)) { [weak self] in
                self?.verifyTemporary(temporary, temporaryEpoch, for: session, lostEpoch)
            }
        }
    }

    /// Closes the temporary session. Call this when the client's session has reconnected or ended.
    func stop() { replaceTemporary(with: nil) }

    private func replaceTemporary(with temporary: Session?) {
        let previous = current.withLock { current in
            directory.setTemporary(temporary, for: .rejection)
            return exchange(&current, with: temporary)
        }
        previous?.end(.closed)
    }

    /// Expires `session` if it stays disconnected for another ``checkDelay(_:)`` while `temporary` stays
    /// connected. The servers are then running, but reject `session` permanently.
    private func expireIfStillRejected(
        _ session: Session, _ lostEpoch: UInt64, with temporary: Session, _ temporaryEpoch: UInt64
    ) {
        let handshakes = session.core.withLock { $0.handshakes }
        TimerThread.shared.schedule(at: .now + Self.checkDelay(session)) { [weak self] in
            guard let self, session.hasLostConnection(lostEpoch), temporary.isConnected(epoch: temporaryEpoch) else {
                return
            }
            // If a server accepted the session in the meantime, however briefly, the rejection is not permanent.
            let isExpired = session.end(.sessionExpired) { $0.handshakes == handshakes && $0.epoch == lostEpoch }
            guard isExpired else { return expireIfStillRejected(session, lostEpoch, with: temporary, temporaryEpoch) }
            session.logger.report(
                .warning,
                """
                the servers reject this session but accept a new one, so the client is abandoning it: their latest \
                transaction is older than one that this client has seen. Check whether their data was lost or restored \
                from a backup, or whether this is a different ensemble
                """,
                metadata: [
                    "zookeeper.session": .string(session.id.hexadecimal),
                    "zookeeper.server": "\(temporary.server ?? "?")",
                ])
        }
    }

    /// Ends `session` if its connections keep failing because the servers have started to require authentication.
    ///
    /// After a reconnect, the first request restores the watches, and its rejection only ends the connection. A
    /// second session, which has no watches, receives the error.
    func checkAuthentication(of session: Session) {
        guard let targets = session.transport.network?.targets else { return }
        DetachedThread.start("zk-probe") { [self] in
            guard
                let temporary = factory.openTemporary(
                    to: targets,
                    observer: { [reference = session.reference] temporary, event in
                        switch event {
                        case .ended(let code) where code.requiresAuthentication: reference.session?.end(code)
                        case .suspended: temporary.end(.closed)
                        case .connected, .ended, .shuttingDown: break
                        }
                    })
            else { return }
            temporary.submit(.exists(.root, watch: nil), deadline: .firm(after: temporary.timeout)) { _ in
                temporary.end(.closed)
            }
        }
    }
}
