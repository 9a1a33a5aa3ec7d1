import _ZooKeeperMutex

/// The temporary session of a failover. Clients of one process share it while they wait for the same server, because a
/// TLS handshake for each of them could overload the servers in a pause that their leases would otherwise survive.
///
/// Each client still commits and decides for itself. Closing the client that opened the session ends it, and the others
/// then open another.
final class SharedProbe: Sendable {
    /// Everything that determines which server a probe reaches, and whether it can commit there.
    struct Key: Hashable, Sendable {
        var stalled: ServerTarget?
        /// The server of a probe that has failed during the same silence.
        var suspect: ServerTarget?
        var targets: Set<ServerTarget>
        /// It determines how long the probe waits for a silent server.
        var sessionTimeout: Duration
        var transport: ZooKeeperClient.TransportKind?
        var tls: TLS?
        var sasl: SASL?
        var credentials: [Credential]
    }

    private static let joinable = Locked<[Key: SharedProbe]>([:])

    private let key: Key
    private let userCount = Locked(0)
    /// Locked while the session is being opened, so that other clients wait for the result.
    private let opened = Locked<Session?>(nil)

    private init(_ key: Key) { self.key = key }

    /// Joins the probe for `key`, or opens one. This call can block. Call ``leave()`` once on the result.
    ///
    /// A probe is a temporary session that looks for an alternative to a silent server, and the clients of one process
    /// share it.
    ///
    /// - Returns: `nil` if the session cannot be opened.
    static func join(_ key: Key, orOpen open: @Sendable () -> Session?) -> (probe: SharedProbe, session: Session)? {
        let probe = joinable.withLock { joinable in
            let probe = joinable[key] ?? SharedProbe(key)
            joinable[key] = probe
            probe.userCount.withLock { $0 += 1 }
            return probe
        }
        let session = probe.opened.withLock { opened in
            opened = opened ?? open()
            return opened
        }
        if session == nil { probe.leave() }
        return session.map { (probe, $0) }
    }

    /// Ends the session if no other client uses it. No client can join afterwards, because the probe may have failed.
    func leave() {
        Self.joinable.withLock { if $0[key] === self { $0[key] = nil } }
        let isLast = userCount.withLock { count in
            count -= 1
            return count == 0
        }
        if isLast { opened.withLock { $0.take() }?.end(.closed) }
    }
}
