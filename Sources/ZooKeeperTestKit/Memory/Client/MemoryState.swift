internal import ZooKeeper

/// The model of an ensemble and its clients, with a network on which every message arrives at once.
struct MemoryState {
    private(set) var model: EnsembleModel
    private var clients: [Int: MemoryClient] = [:]
    /// The clients that a test keeps away from the servers, by their `owner` number. That applies to all of their
    /// sessions.
    private var unplugged: Set<Int> = []
    private var numbers: [ConnectionID: Int] = [:]
    private var news: [(Session, MemoryClient.News)] = []
    private let startTime: Int64

    init(_ model: EnsembleModel) {
        self.model = model
        startTime = model.now
    }

    // MARK: Time

    /// When the next step of the model is due, in milliseconds since the start.
    var nextDue: Int64 { model.nextDue - startTime }

    /// Lets time pass. Connected clients keep sending pings in that time, even if this process runs late.
    mutating func pass(until elapsed: Int64) {
        let end = startTime + elapsed
        while model.nextDue <= end {
            for connection in numbers.keys { model.send(.ping, on: connection) }
            settle()
            model.advance(to: model.nextDue)
            settle()
        }
        model.advance(to: end)
    }

    /// Moves the clock that gives writes their times. This affects neither how time passes nor when sessions expire.
    mutating func moveClock(by milliseconds: Int64) {
        model.clockOffset += milliseconds
    }

    // MARK: Clients

    mutating func add(_ client: MemoryClient, as number: Int) {
        clients[number] = client
        connect(number)
    }

    /// Removes a client, and closes its session if there is a connection.
    mutating func remove(_ number: Int) {
        guard let client = clients[number] else { return }
        if let connection = client.connection, client.isConnected {
            model.send(.request(number: 0, .closeSession), on: connection)
            settle()
        }
        if let connection = clients[number]?.connection { forget(connection) }
        clients[number] = nil
    }

    mutating func submit(_ request: Request, _ id: RequestID, from number: Int) {
        guard let client = clients[number] else { return }
        guard let packet = clients[number]?.packet(request, id), let connection = client.connection else {
            let refusal = Refusal(code: .connectionLost, mayBeExecuted: true)
            news.append((client.session, .answer(id, .failure(refusal))))
            return
        }
        model.send(packet, on: connection)
    }

    // MARK: Connections

    var wantsConnections: Bool {
        clients.values.contains { $0.connection == nil && !unplugged.contains($0.owner) && !$0.isOver }
    }

    mutating func connectAll() {
        for number in clients.keys.sorted() { connect(number) }
    }

    private mutating func connect(_ number: Int) {
        guard let client = clients[number], client.connection == nil, !unplugged.contains(client.owner), !client.isOver,
            let connection = model.open(with: MemberID(0)),
            let packet = clients[number]?.connecting(over: connection)
        else { return }
        numbers[connection] = number
        model.send(packet, on: connection)
    }

    private mutating func forget(_ connection: ConnectionID) {
        numbers[connection] = nil
        model.breakConnection(connection)
    }

    /// Breaks the connection of a client.
    private mutating func lose(_ number: Int) {
        guard let connection = clients[number]?.connection, let session = clients[number]?.session else { return }
        forget(connection)
        news += (clients[number]?.lose() ?? []).map { (session, $0) }
    }

    // MARK: Messages

    /// Delivers messages until none is left.
    mutating func settle() {
        while let link = model.deliverable.first {
            guard let packet = model.deliver(link), case .toClient(let connection) = link,
                let number = numbers[connection], let session = clients[number]?.session
            else { continue }
            if case .answer(let request, _, _) = packet, clients[number]?.losesNextWrite == true,
                clients[number]?.changesTree(request) == true
            {
                clients[number]?.losesNextWrite = false
                lose(number)
                continue
            }
            guard let (told, packets) = clients[number]?.receive(packet) else { continue }
            news += told.map { (session, $0) }
            for packet in packets { model.send(packet, on: connection) }
            if clients[number]?.connection == nil { numbers[connection] = nil }
        }
    }

    mutating func takeNews() -> [(Session, MemoryClient.News)] {
        defer { news = [] }
        return news
    }

    // MARK: Faults that tests cause

    /// Returns the number of the client with this session.
    private func number(of session: Int64) -> Int? {
        // Without a connection so far, a client has the ID 0.
        session == 0 ? nil : clients.first { $0.value.sessionID == session && !$0.value.isOver }?.key
    }

    mutating func expire(_ session: Int64) -> Bool {
        guard let number = number(of: session) else { return false }
        // The connection breaks first, since a client that the servers do not hear from is not told about its expiry
        // either.
        lose(number)
        model.expire(session)
        settle()
        // Reconnecting in the same step delivers the expiry to the client before the test continues.
        connect(number)
        return true
    }

    mutating func cutOff(_ session: Int64) -> Bool {
        guard let number = number(of: session), let owner = clients[number]?.owner else { return false }
        unplugged.insert(owner)
        lose(number)
        return true
    }

    mutating func letConnect(_ session: Int64) -> Bool {
        guard let number = number(of: session), let owner = clients[number]?.owner else { return false }
        unplugged.remove(owner)
        connect(number)
        return true
    }

    mutating func loseNextWrite(of session: Int64) -> Bool {
        guard let number = number(of: session) else { return false }
        clients[number]?.losesNextWrite = true
        return true
    }
}
