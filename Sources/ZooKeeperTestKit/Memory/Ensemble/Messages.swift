package import ZooKeeper

/// Identifies a member of an ensemble.
package struct MemberID: Hashable, Comparable, Sendable {
    package var number: Int
    package init(_ number: Int) { self.number = number }
    package static func < (lhs: Self, rhs: Self) -> Bool { lhs.number < rhs.number }
}

/// Identifies a connection between a client and a member. IDs are never reused.
package struct ConnectionID: Hashable, Comparable, Sendable {
    package var number: Int
    package init(_ number: Int) { self.number = number }
    package static func < (lhs: Self, rhs: Self) -> Bool { lhs.number < rhs.number }
}

/// A one-way channel that delivers messages in the order in which they were sent.
package enum Link: Hashable, Comparable, Sendable {
    case toMember(ConnectionID)
    case toClient(ConnectionID)
    case between(MemberID, MemberID)
}

/// An in-flight message.
package enum Message: Hashable, Sendable {
    case client(ClientPacket)
    case server(ServerPacket)
    case peer(PeerMessage)
}

/// A packet from a client to a member.
package enum ClientPacket: Hashable, Sendable {
    /// The first packet on a connection. `session` is 0 for a new session; `timeout` is the requested session timeout
    /// in milliseconds.
    case connect(session: Int64, timeout: Int64, lastZxid: Int64)
    case ping
    case authenticate(Credential)
    case setWatches(WatchPacket)
    /// A request. Its response carries the same `number`.
    case request(number: Int, ServerRequest)
}

/// A packet from a member to a client.
package enum ServerPacket: Hashable, Sendable {
    case connected(session: Int64, timeout: Int64)
    case expired
    case pong
    case authenticated(Bool)
    case watchesSet
    case response(number: Int, zxid: Int64, Result<Reply, TransportError>)
    case event(WatchEvent)
    /// The final packet, which indicates that the member has closed the connection.
    case closed
}

/// A message between two members.
package enum PeerMessage: Hashable, Sendable {
    // To the leader.
    case request(ForwardedRequest)
    case acknowledge(zxid: Int64)
    /// The response to a ping, listing the sessions that have contacted the follower since the previous ping.
    case touched(Set<Int64>)
    case revalidate(session: Int64, connection: ConnectionID)
    case sync(LoggedChange.Origin)

    // From the leader.
    case proposal(LoggedChange)
    case commit(zxid: Int64)
    case ping
    case revalidated(session: Int64, connection: ConnectionID, timeout: Int64?)
    case synced(LoggedChange.Origin)
}

/// A write that a member forwards to the leader.
package struct ForwardedRequest: Hashable, Sendable {
    package var session: Int64
    package var request: ServerRequest
    package var identities: [Identity]
    package var origin: LoggedChange.Origin?
}
