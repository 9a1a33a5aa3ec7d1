internal import ZooKeeper

/// A deterministic model of an entire ensemble, as a value type. It contains the members, the in-flight messages
/// between members and clients, and a manually advanced clock.
///
/// The caller decides what happens next: which message is delivered (``deliver(_:)``), how far the clock advances
/// (``advance(to:)``) and which faults occur. Everything else follows from those decisions, so repeating them
/// reproduces a run, and a state-space search can branch from a copy.
///
/// The model simplifies real servers in several ways. A joining follower receives the leader's state instantly, without
/// messages. An election is a single step. Sessions have no password. Disks never lose data, and a link loses messages
/// only when it breaks.
package struct EnsembleModel: Hashable, Sendable {
    /// The settings of an ensemble. Times are in milliseconds.
    package struct Configuration: Hashable, Sendable {
        package var members = 1
        package var tick: Int64 = 2000
        /// The longest session timeout in milliseconds, or `nil` for 20 ticks. It must be at least two ticks.
        package var maximumSessionTimeout: Int64?
        /// The number of ticks without contact after which a leader and a follower disconnect from each other.
        package var syncLimit: Int64 = 5
        /// How often empty containers and expired TTL znodes are deleted.
        package var containerCheckInterval: Int64 = 60_000
        package var startTime: Int64 = 0
        /// Whether `exists` requires read permission, as it does on servers starting with 3.7.3, 3.8.4 and 3.9.2.
        package var existsNeedsRead = false
        /// The initial value of the counter that generates session IDs.
        package var sessionIDOffset: Int64 = 0

        package init() {}

        var quorum: Int { members / 2 + 1 }
        var syncTimeout: Int64 { syncLimit * tick }
    }

    package let configuration: Configuration
    package internal(set) var now: Int64
    /// The offset of the wall clock, which timestamps writes, from ``now``, in milliseconds. Simulates a clock change.
    package var clockOffset: Int64 = 0
    package internal(set) var members: [MemberID: Member] = [:]
    package internal(set) var connections: [ConnectionID: Connection] = [:]
    package internal(set) var links: [Link: [Message]] = [:]
    /// The pairs of members that are partitioned from each other, each with the smaller number first.
    package internal(set) var partitions: Set<[MemberID]> = []
    /// An extra delay for the leader's pings, in milliseconds. Normally each ping is sent half a tick after the last.
    package var pingDelay: Int64 = 0
    /// How long a follower waits before responding to a ping, in milliseconds. Requests that it forwards in the
    /// meantime overtake the response.
    package var pingResponseDelay: Int64 = 0
    var epoch: Int64 = 0
    var lastConnection = 0
    var lastSession: Int64

    /// Creates an ensemble in which the first member is the leader and all others are followers.
    package init(_ configuration: Configuration = Configuration()) {
        self.configuration = configuration
        now = configuration.startTime
        lastSession = configuration.sessionIDOffset
        for number in 0..<max(1, configuration.members) { members[MemberID(number)] = Member() }
        elect(MemberID(0))
    }

    // MARK: Messages

    /// The links with a message that can be delivered, in a fixed order.
    package var deliverable: [Link] {
        links.keys.filter { isOpen($0) }.sorted()
    }

    private func isOpen(_ link: Link) -> Bool {
        guard case .between(let from, let to) = link else { return true }
        return !partitions.contains([min(from, to), max(from, to)])
    }

    /// Delivers the first message of a link.
    ///
    /// - Returns: The packet if it is addressed to a client, in which case the caller must handle it; otherwise `nil`.
    @discardableResult
    package mutating func deliver(_ link: Link) -> ServerPacket? {
        guard isOpen(link), var queue = links[link], !queue.isEmpty else { return nil }
        let message = queue.removeFirst()
        links[link] = queue.isEmpty ? nil : queue
        switch (link, message) {
        case (.toMember(let connection), .client(let packet)): receive(packet, on: connection)
        case (.toClient, .server(let packet)): return packet
        case (.between(let from, let to), .peer(let message)): receive(message, from: from, at: to)
        default: break
        }
        return nil
    }

    mutating func send(_ message: PeerMessage, from: MemberID, to: MemberID) {
        links[.between(from, to), default: []].append(.peer(message))
    }

    mutating func send(_ packet: ServerPacket, on connection: ConnectionID) {
        links[.toClient(connection), default: []].append(.server(packet))
    }

    // MARK: Clients

    /// Opens a connection to a member. Returns `nil` if the member is not currently serving clients.
    package mutating func open(with member: MemberID, as login: Identity? = nil) -> ConnectionID? {
        guard members[member]?.isServing == true else { return nil }
        lastConnection += 1
        let id = ConnectionID(lastConnection)
        connections[id] = Connection(member: member)
        if let login { connections[id]?.identities.append(login) }
        return id
    }

    /// Sends a client packet. Does nothing if the connection is closed.
    package mutating func send(_ packet: ClientPacket, on connection: ConnectionID) {
        guard connections[connection] != nil else { return }
        links[.toMember(connection), default: []].append(.client(packet))
    }

    /// Breaks a connection in a way that the client notices. In-flight messages are lost in both directions, but
    /// requests that have already reached the member are still executed.
    package mutating func breakConnection(_ connection: ConnectionID) {
        links[.toMember(connection)] = nil
        links[.toClient(connection)] = nil
        drop(connection)
    }

    /// Makes the member close a connection. Messages that the member has already sent are still delivered.
    mutating func close(_ connection: ConnectionID) {
        guard connections[connection] != nil else { return }
        send(.closed, on: connection)
        links[.toMember(connection)] = nil
        drop(connection)
    }

    private mutating func drop(_ connection: ConnectionID) {
        guard let member = connections.removeValue(forKey: connection)?.member else { return }
        members[member]?.watches.removeAll(of: connection)
    }

    /// Returns whether the connection is still open on the member's side.
    package func isOpen(_ connection: ConnectionID) -> Bool { connections[connection] != nil }
}
