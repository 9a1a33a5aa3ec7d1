internal import ZooKeeper

/// One server of an ensemble, with its applied changes, its uncommitted proposals and its clients' watches.
package struct Member: Hashable, Sendable {
    package enum Role: Hashable, Sendable {
        case leading(Leadership)
        /// Follows a leader, whose most recent message arrived at `heardAt`.
        case following(MemberID, heardAt: Int64)
        /// Has no leader, and therefore serves no clients.
        case looking
        /// Has crashed. Its transaction log survives on disk.
        case down
    }

    package internal(set) var role = Role.looking
    package internal(set) var tree = DataTree()
    /// The epoch in which the member last led or followed. Like the transaction log, it survives a crash.
    var epoch: Int64 = 0
    /// Changes that were proposed and acknowledged, but are not known to be committed.
    package internal(set) var proposed: [LoggedChange] = []
    package internal(set) var watches = ServerWatches()
    /// A delayed response to a ping from the leader.
    struct DelayedPingResponse: Hashable, Sendable {
        var due: Int64
        var sessions: Set<Int64>
    }

    /// The sessions that have contacted this member since the leader's last ping.
    package internal(set) var touched: Set<Int64> = []
    var delayedPingResponses: [DelayedPingResponse] = []
    /// The messages for the leader that are stuck in each stalled queue of a follower.
    var stalled: [ForwardingQueue: [PeerMessage]] = [:]

    /// The zxid of the last transaction in the member's log.
    package var lastLogged: Int64 { proposed.last?.zxid ?? tree.lastZxid }

    /// Whether this member would vote for `candidate`, whose epoch or, within the same epoch, log must not be older.
    func accepts(_ candidate: Member) -> Bool { (epoch, lastLogged) <= (candidate.epoch, candidate.lastLogged) }

    package var leadership: Leadership? {
        if case .leading(let leadership) = role { leadership } else { nil }
    }

    package var leader: MemberID? {
        if case .following(let leader, _) = role { leader } else { nil }
    }

    package var isServing: Bool {
        switch role {
        case .leading, .following: true
        case .looking, .down: false
        }
    }
}

/// A follower's route from its clients to the leader. Each keeps its order, but one can overtake the other.
package enum ForwardingQueue: Hashable, CaseIterable, Sendable {
    case handshakes, requests
}

/// The state that only a leader has.
package struct Leadership: Hashable, Sendable {
    struct Proposal: Hashable, Sendable {
        var logged: LoggedChange
        var acknowledged: Set<MemberID>
    }

    /// A `sync` that completes once everything proposed before it is committed.
    struct Sync: Hashable, Sendable {
        var afterZxid: Int64
        var member: MemberID
        var origin: LoggedChange.Origin
    }

    /// The tree as it will be once all proposals are committed. New writes are validated against it.
    var prepared: DataTree
    var lastProposed: Int64
    var outstanding: [Proposal] = []
    var syncs: [Sync] = []
    package internal(set) var sessions: SessionTracker
    /// The followers, each with the time at which the leader last received a message from it.
    package internal(set) var followers: [MemberID: Int64] = [:]
    var nextPing: Int64
    var nextContainerCheck: Int64
}

/// A client's connection, as the member sees it.
package struct Connection: Hashable, Sendable {
    /// A request that awaits its response. Responses are sent in request order, so a read waits for earlier writes.
    enum Pending: Hashable, Sendable {
        /// A write or `sync` that the leader is processing.
        case inFlight(number: Int)
        case read(number: Int, ServerRequest)
    }

    package internal(set) var member: MemberID
    /// The session ID, or 0 until the member has accepted the session.
    package internal(set) var session: Int64 = 0
    var timeout: Int64 = 0
    var identities: [Identity] = [.loopback]
    var pending: [Pending] = []
}
