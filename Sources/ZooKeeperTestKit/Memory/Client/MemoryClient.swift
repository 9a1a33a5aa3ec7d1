internal import ZooKeeper

/// The client-side connection state of one session. It stands in for the C client between a `Session` and a server.
struct MemoryClient {
    struct PendingRequest {
        var id: RequestID
        var request: ServerRequest
        var watch: WatchID?
    }

    /// A notification to deliver to the session. Notifications are delivered in order.
    enum SessionNotification {
        case link(Session.ConnectionChange)
        case response(RequestID, Result<Reply, TransportError>)
        case event(WatchID, WatchEvent)
    }

    let session: Session
    /// The chroot: the znode that the client sees as `/`.
    let root: NodePath
    let timeout: Int64
    /// Identifies the client. All sessions of one client share this number.
    let owner: Int
    let login: MemoryLogin
    /// The session ID, or 0 before the first connection.
    private(set) var sessionID: Int64 = 0
    private(set) var connection: ConnectionID?
    private(set) var isConnected = false
    /// Whether the session has expired or failed to authenticate, in which case it must not reconnect.
    private(set) var hasEnded = false
    /// Whether to drop the response to the next write, as requested by a test.
    var dropsNextWriteReply = false

    private var pendingRequests: [Int: PendingRequest] = [:]
    private var lastNumber = 0
    private var watches = ClientWatches<WatchID>()
    private var credentials: [Credential] = []
    /// The authentication requests that await a response, in order. A `nil` entry stands for a credential that was
    /// resent after a reconnect.
    private var authenticating: [RequestID?] = []
    private var lastZxid: Int64 = 0

    init(session: Session, root: NodePath, timeout: Int64, owner: Int, login: MemoryLogin = MemoryLogin()) {
        self.session = session
        self.root = root
        self.timeout = timeout
        self.owner = owner
        self.login = login
    }

    // MARK: To the server

    mutating func connecting(over connection: ConnectionID) -> ClientPacket {
        self.connection = connection
        return .connect(session: sessionID, timeout: timeout, lastZxid: lastZxid)
    }

    /// Returns the packet for a request, or `nil` if the request cannot be sent right now.
    mutating func packet(_ request: Request, _ id: RequestID) -> ClientPacket? {
        guard isConnected else { return nil }
        if case .authenticate(let credential) = request {
            if !credentials.contains(credential) { credentials.append(credential) }
            authenticating.append(id)
            return .authenticate(credential)
        }
        guard let serverRequest = ServerRequest(request, chroot: root) else { return nil }
        lastNumber += 1
        pendingRequests[lastNumber] = PendingRequest(id: id, request: serverRequest, watch: request.watch)
        return .request(number: lastNumber, serverRequest)
    }

    // MARK: From the server

    /// Handles a packet from the server.
    ///
    /// - Returns: The notifications for the session, and the packets to send immediately.
    mutating func receive(_ packet: ServerPacket) -> (notifications: [SessionNotification], packets: [ClientPacket]) {
        switch packet {
        case .connected(let id, let timeout): return connected(id, timeout)
        case .expired:
            hasEnded = true
            return (disconnect() + [.link(.expired)], [])
        case .closed:
            return (disconnect(), [])
        case .authenticated(let isAccepted):
            guard !authenticating.isEmpty else { return ([], []) }
            let id = authenticating.removeFirst()
            let result: Result<Reply, TransportError> =
                isAccepted
                ? .success(.done) : .failure(TransportError(code: .authenticationFailed, mayBeExecuted: true))
            hasEnded = hasEnded || !isAccepted
            return ((id.map { [.response($0, result)] } ?? []) + (isAccepted ? [] : [.link(.authenticationFailed)]), [])
        case .response(let number, let zxid, let result):
            lastZxid = max(lastZxid, zxid)
            guard let request = pendingRequests.removeValue(forKey: number) else { return ([], []) }
            if let watch = request.watch { watches.add(watch, for: request.request, result) }
            if case .removeWatches(let path, let type) = request.request { watches.removeAll(at: path, of: type) }
            return ([.response(request.id, result.map { $0.relative(to: root) }.mapError(login.marking))], [])
        case .event(let event):
            let relativeEvent = WatchEvent(event.kind, path: event.path.relative(to: root))
            return (watches.take(event).map { .event($0, relativeEvent) }, [])
        case .pong, .watchesSet:
            return ([], [])
        }
    }

    private mutating func connected(_ id: Int64, _ timeout: Int64) -> (
        notifications: [SessionNotification], packets: [ClientPacket]
    ) {
        sessionID = id
        isConnected = true
        authenticating = credentials.map { _ in nil }
        var packets = credentials.map(ClientPacket.authenticate)
        if let packet = watches.packet(lastZxid: lastZxid) { packets.append(.setWatches(packet)) }
        // This address is reserved for documentation, so it cannot belong to a real server.
        let change = Session.ConnectionChange.connected(
            sessionID: id, timeout: .milliseconds(timeout), server: "192.0.2.1:2181")
        return ([.link(change)], packets)
    }

    /// Returns whether a pending request modifies the tree. Check-only transactions, which lock holders send
    /// automatically as heartbeats, do not count.
    func modifiesTree(_ number: Int) -> Bool {
        guard let request = pendingRequests[number]?.request else { return false }
        guard case .commit(let operations) = request else { return request.isWrite }
        return !operations.allSatisfy { if case .check = $0 { true } else { false } }
    }

    /// Drops the connection and returns its notifications: the disconnect, then a failure for each pending request.
    mutating func disconnect() -> [SessionNotification] {
        let wasConnected = isConnected
        connection = nil
        isConnected = false
        let lost = pendingRequests.sorted { $0.key < $1.key }.map(\.value.id) + authenticating.compactMap { $0 }
        pendingRequests = [:]
        authenticating = []
        let error = TransportError(code: .connectionLost, mayBeExecuted: true)
        return (wasConnected ? [.link(.disconnected)] : []) + lost.map { .response($0, .failure(error)) }
    }
}

extension Reply {
    /// Returns the reply with every path made relative to the chroot.
    fileprivate func relative(to root: NodePath) -> Reply {
        switch self {
        case .created(let path, let stat): .created(path.relative(to: root), stat)
        case .committed(let results):
            .committed(
                results.map { result in
                    if case .created(let path) = result { .created(path.relative(to: root)) } else { result }
                })
        case .done, .data, .stat, .children, .acl: self
        }
    }
}

extension Request {
    fileprivate var watch: WatchID? {
        switch self {
        case .get(_, let watch), .exists(_, let watch), .children(_, let watch): watch
        case .create, .delete, .set, .getACL, .setACL, .sync, .removeWatches, .authenticate, .commit: nil
        }
    }
}
