import _ZooKeeperMutex

/// The temporary session of a failover. Clients of one process share it while they wait for the same server, because a
/// TLS handshake for each of them could overload the servers in a pause that their leases would otherwise survive.
///
/// Each client still commits and decides for itself. Closing the client that opened the session ends it, and the others
/// then open another.
final class SharedTemporarySession: Sendable {
    /// Everything that determines which server a temporary session reaches, and whether it can commit there.
    struct Key: Hashable, Sendable {
        var stalled: ServerTarget?
        /// The server of a temporary session that has failed during the same silence.
        var suspect: ServerTarget?
        var targets: Set<ServerTarget>
        /// It determines how long the temporary session waits for a silent server.
        var sessionTimeout: Duration
        var transport: ZooKeeperClient.TransportKind?
        var tls: TLS?
        var sasl: SASL?
        var credentials: [Credential]
    }

    private static let joinable = Locked<[Key: SharedTemporarySession]>([:])

    private let key: Key
    private let userCount = Locked(0)
    /// Locked while the session is being opened, so that other clients wait for the result.
    private let opened = Locked<Session?>(nil)

    private init(_ key: Key) { self.key = key }

    /// Joins the temporary session for `key`, or opens one. This call can block. Call ``leave()`` once on the result.
    ///
    /// - Returns: `nil` if the session cannot be opened.
    static func join(_ key: Key, orOpen open: @Sendable () -> Session?) -> (
        temporary: SharedTemporarySession, session: Session
    )? {
        let temporary = joinable.withLock { joinable in
            let temporary = joinable[key] ?? SharedTemporarySession(key)
            joinable[key] = temporary
            temporary.userCount.withLock { $0 += 1 }
            return temporary
        }
        let session = temporary.opened.withLock { opened in
            opened = opened ?? open()
            return opened
        }
        if session == nil { temporary.leave() }
        return session.map { (temporary, $0) }
    }

    /// Ends the session if no other client uses it. No client can join afterwards, because the temporary session may have failed.
    func leave() {
        Self.joinable.withLock { if $0[key] === self { $0[key] = nil } }
        let isLast = userCount.withLock { count in
            count -= 1
            return count == 0
        }
        if isLast { opened.withLock { $0.take() }?.end(.closed) }
    }
}
