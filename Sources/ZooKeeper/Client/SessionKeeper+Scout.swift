import Locking
import Logging

/// Finds out, by means of a second session called the scout, whether the servers refuse a session forever.
///
/// A server refuses every client that has seen a later transaction than its own last one. This happens when the server
/// has lost its data, was restored from an older copy or belongs to another ensemble. It closes the connection without
/// an error, and the C client tries again. That looks like an outage, during which the session has to be kept, since
/// the servers may keep it, too. A scout tells the two apart: if the servers refuse only the old session, they serve
/// the scout.
extension SessionKeeper {
    /// Returns how long a session looks for a server before a scout is sent, and for how long the scout then has to be
    /// connected while the session is not.
    ///
    /// This is enough for the C client to give up a server that accepts connections but never answers (after two thirds
    /// of the timeout), and to try the next.
    private static func patience(_ session: Session) -> Duration { session.timeout * 3 / 4 }

    /// Sends a scout if this session still has no server after a while.
    ///
    /// - Parameter epoch: the number of the connection that was lost.
    func doubt(_ session: Session, epoch: UInt64) {
        TimerThread.shared.schedule(at: .now + Self.patience(session)) { [weak self, weak session] in
            guard let self, let session, session.hasLostConnection(epoch) else { return }
            DetachedThread.start("zk-scout") { self.sendScout(for: session, epoch) }
        }
    }

    private func sendScout(for session: Session, _ epoch: UInt64) {
        let (servers, credentials) = core.withLock { ($0.servers, $0.credentials) }
        guard
            let scout = try? Session(
                over: carrier(servers, Resolution(servers.servers, lookups)), chroot: servers.chroot,
                timeout: configuration.sessionTimeout,
                credentials: credentials, logger: logger,
                observer: { [weak self, weak session] scout, event in
                    guard let self, let session else { return }
                    scoutChanged(scout, event, for: session, epoch)
                })
        else { return doubt(session, epoch: epoch) }
        // It may have taken long to look up the names of the servers.
        let isLate = !session.hasLostConnection(epoch)
        let former = core.withLock { core -> Session? in
            // Closing the client waits for the end of the scout.
            core.ending.removeAll { $0.closed.current != nil }
            core.ending.append(scout)
            guard !isLate else { return nil }
            defer { core.scout = scout }
            return core.scout
        }
        former?.end(.closed)
        catchUp(scout, openedWith: servers)
        if !session.hasLostConnection(epoch) || broadcast.state == .closed { scout.end(.closed) }
    }

    private func scoutChanged(_ scout: Session, _ event: Session.Event, for session: Session, _ epoch: UInt64) {
        switch event {
        case .connected(let connection): ask(scout, connection, for: session, epoch)
        case .suspended:
            // The servers may have lost what the scout has seen, and refuse it, too. Another one has seen nothing.
            scout.end(.closed)
            doubt(session, epoch: epoch)
        case .ended(let code) where code != .closed:
            doubt(session, epoch: epoch)
        case .ended, .shuttingDown: break
        }
    }

    /// Asks for an answer, since anything can accept a connection. A server that is too busy is asked again.
    private func ask(_ scout: Session, _ connection: UInt64, for session: Session, _ epoch: UInt64) {
        guard scout.link == .connected, scout.epoch == connection else { return }
        scout.submit(.exists(.root, watch: nil), deadline: .now + scout.timeout) { [weak self] result in
            guard let self else { return }
            if result.isAnswer { return compare(session, epoch, with: scout, connection) }
            TimerThread.shared.schedule(at: .now + .seconds(1)) { [weak self] in
                self?.ask(scout, connection, for: session, epoch)
            }
        }
    }

    /// Ends the scout, because the session has a server again or has ended.
    func recallScout() {
        let scout = core.withLock { $0.scout.take() }
        scout?.end(.closed)
    }

    private func compare(_ session: Session, _ epoch: UInt64, with scout: Session, _ connection: UInt64) {
        let handshakes = session.core.withLock { $0.handshakes }
        TimerThread.shared.schedule(at: .now + Self.patience(session)) { [weak self] in
            guard let self, session.hasLostConnection(epoch), scout.link == .connected, scout.epoch == connection else {
                return
            }
            // A server that has accepted the session in the meantime, however briefly, does not refuse it.
            guard session.end(.sessionExpired, if: { $0.handshakes == handshakes && $0.epoch == epoch }) else {
                return compare(session, epoch, with: scout, connection)
            }
            logger.report(
                .warning,
                """
                the servers refuse this session but accept a new one, so the client gives this one up: their last \
                transaction is older than what this client has seen. Check whether their data was lost or restored \
                from a copy, or whether this is another ensemble
                """,
                metadata: [
                    "zookeeper.session": .string(session.id.hexadecimal), "zookeeper.server": "\(scout.server ?? "?")",
                ])
        }
    }
}

extension RequestResult {
    fileprivate var isAnswer: Bool {
        switch self {
        case .success: true
        case .failure(let failure): failure.code.isAnswer
        }
    }
}
