internal import ZooKeeper

/// An ensemble model and its clients, connected by a network that delivers every message immediately.
struct MemoryState {
    private(set) var model: EnsembleModel
    private var clients: [Int: MemoryClient] = [:]
    /// The `owner` clientNumbers of the clients that a test has disconnected. None of their sessions may connect.
    private var disconnectedOwners: Set<Int> = []
    private var clientNumbers: [ConnectionID: Int] = [:]
    /// The links whose messages a test is withholding.
    var stalledLinks: Set<Link> = []
    private var notifications: [(Session, MemoryClient.SessionNotification)] = []
    private let startTime: Int64

    init(_ model: EnsembleModel) {
        self.model = model
        startTime = model.now
    }

    // MARK: Time

    /// When the next step of the model is due, in milliseconds since the start.
    var nextDue: Int64 { model.nextDue - startTime }

    /// Advances the clock. Connected clients count as having sent pings during the interval, so their sessions survive even if
    /// this process falls behind.
    mutating func advance(until elapsed: Int64) {
        let end = startTime + elapsed
        guard model.nextDue <= end else { return model.advance(to: end) }
        let sessions = clientNumbers.values.compactMap { clients[$0]?.sessionID }
        model.withLeadership(of: MemberID(0)) { leadership in
            for session in sessions { leadership.sessions.touch(session, at: end) }
            // An overdue timer fires only once. Otherwise, a slow process with short intervals never catches up.
            leadership.nextPing = max(leadership.nextPing, end)
            leadership.nextContainerCheck = max(leadership.nextContainerCheck, end)
        }
        model.advance(to: end)
        deliverAll()
    }

    /// Shifts the wall clock used to timestamp writes. Timers and session expiry are not affected.
    mutating func moveClock(by milliseconds: Int64) {
        model.clockOffset += milliseconds
    }

    mutating func age(_ path: NodePath, to count: Int32) { model.age(path, to: count) }

    var unusedNodes: [NodePath] { model.members[MemberID(0)]?.tree.removable(at: model.now) ?? [] }

    mutating func delete(listed paths: [NodePath]) { model.delete(listed: paths, by: MemberID(0)) }

    mutating func omit(_ path: NodePath) { model.omit(path, on: MemberID(0)) }

    // MARK: Clients

    mutating func add(_ client: MemoryClient, as number: Int) {
        clients[number] = client
        connect(number)
    }

    /// Removes a client, first closing its session if it is connected.
    mutating func remove(_ number: Int) {
        guard let client = clients[number] else { return }
        if let connection = client.connection, client.isConnected {
            model.send(.request(number: 0, .closeSession), on: connection)
            deliverAll()
        }
        if let connection = clients[number]?.connection { forget(connection) }
        clients[number] = nil
    }

    mutating func submit(_ request: Request, _ id: RequestID, from number: Int) {
        guard let client = clients[number] else { return }
        guard let packet = clients[number]?.packet(request, id), let connection = client.connection else {
            let error = TransportError(code: .connectionLost, mayBeExecuted: true)
            notifications.append((client.session, .response(id, .failure(error))))
            return
        }
        model.send(packet, on: connection)
    }

    // MARK: Connections

    var needsConnections: Bool {
        clients.values.contains { $0.connection == nil && !disconnectedOwners.contains($0.owner) && !$0.hasEnded }
    }

    mutating func connectAll() {
        for number in clients.keys.sorted() { connect(number) }
    }

    private mutating func connect(_ number: Int) {
        guard let client = clients[number], client.connection == nil, !disconnectedOwners.contains(client.owner),
            !client.hasEnded,
            let connection = model.open(with: MemberID(0), as: client.login.identity),
            let packet = clients[number]?.connecting(over: connection)
        else { return }
        clientNumbers[connection] = number
        model.send(packet, on: connection)
    }

    private mutating func forget(_ connection: ConnectionID) {
        clientNumbers[connection] = nil
        model.breakConnection(connection)
    }

    private mutating func dropConnection(_ number: Int) {
        guard let connection = clients[number]?.connection, let session = clients[number]?.session else { return }
        forget(connection)
        notifications += (clients[number]?.disconnect() ?? []).map { (session, $0) }
    }

    // MARK: Messages

    /// Delivers messages until none remain in flight, except on stalled links.
    mutating func deliverAll() {
        while let link = model.deliverable.first(where: { !stalledLinks.contains($0) }) {
            guard let packet = model.deliver(link), case .toClient(let connection) = link,
                let number = clientNumbers[connection], let session = clients[number]?.session
            else { continue }
            if case .response(let request, _, _) = packet, clients[number]?.dropsNextWriteReply == true,
                clients[number]?.modifiesTree(request) == true
            {
                clients[number]?.dropsNextWriteReply = false
                dropConnection(number)
                continue
            }
            guard let (received, packets) = clients[number]?.receive(packet) else { continue }
            notifications += received.map { (session, $0) }
            for packet in packets { model.send(packet, on: connection) }
            if clients[number]?.connection == nil { clientNumbers[connection] = nil }
        }
    }

    mutating func takeNotifications() -> [(Session, MemoryClient.SessionNotification)] {
        defer { notifications = [] }
        return notifications
    }

    // MARK: Fault injection

    /// Returns the number of the client that owns the session.
    private func number(of session: Session) -> Int? {
        clients.first { $0.value.session === session && !$0.value.hasEnded }?.key
    }

    func connection(of session: Session) -> ConnectionID? {
        number(of: session).flatMap { clients[$0]?.connection }
    }

    mutating func expire(_ session: Session) -> Bool {
        guard let number = number(of: session), let id = clients[number]?.sessionID, id != 0 else { return false }
        // Drop the connection first. A real client that has lost contact with the servers is not notified of its expiry
        // either.
        dropConnection(number)
        model.expire(id)
        deliverAll()
        // Reconnecting in the same step delivers the expiry to the client before the test continues.
        connect(number)
        return true
    }

    mutating func disconnect(_ session: Session) -> Bool {
        guard let number = number(of: session), let owner = clients[number]?.owner else { return false }
        disconnectedOwners.insert(owner)
        dropConnection(number)
        return true
    }

    mutating func reconnect(_ session: Session) -> Bool {
        guard let number = number(of: session), let owner = clients[number]?.owner else { return false }
        disconnectedOwners.remove(owner)
        connect(number)
        return true
    }

    mutating func dropNextWriteReply(of session: Session) -> Bool {
        guard let number = number(of: session) else { return false }
        clients[number]?.dropsNextWriteReply = true
        return true
    }
}
