import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// A simulated client with its session, connection and in-flight messages.
struct MultiClient {
    struct Watcher: Hashable, Sendable {
        /// `nil` if the watch belongs to the client itself. See `UncontendedFastPath`.
        var actor: Int?
        var entry = 0
        var queue: Int?
        var operation: QueueOperation
    }

    var session: Int64
    var connection: ConnectionID
    var isConnected = true
    /// Stands in for the lease clock, which guarantees that the session expires only after this has become `false`.
    var leaseIsValid = true
    var isExpired = false
    /// Whether another server owns the session, although the connection is still open.
    var isTakenOver = false
    /// Requests that were sent but have not reached the server.
    var toServer: [MultiRequest] = []
    /// Responses and events that have not reached the client.
    var toClient: [MultiPacket] = []
    /// Requests for which the client has not received a response, in the order sent.
    var outstanding: [MultiRequest] = []
    /// Requests that are waiting for a connection.
    var parked: [MultiRequest] = []
    var watches = ClientWatches<Watcher>()
    /// The paths watched by a `get` request on the current connection.
    var watchedHere: Set<NodePath> = []
    var watchSharers: [MultiWorld.WatchSharer] = []
    /// Writes sent on a lost connection that the leader may still execute.
    var stragglers: [MultiRequest] = []
    var leftovers = World.Leftovers()
    var lastZxid: Int64 = 0
    /// The fast-path state of each queue that this client has used without contention.
    var fastPaths: [NodePath: UncontendedFastPath] = [:]
    var writes: GroupCommit<MultiWorld.Writer>
    var keys = KeyTable()
    var isCleanupScheduled = false

    init(session: Int64, connection: Int, _ setting: MultiWorld.Setting) {
        self.session = session
        self.connection = ConnectionID(connection)
        writes = GroupCommit(window: setting.groupWindow ?? 1, injectedBugs: setting.groupBugs)
    }
}

extension MultiWorld {
    private func observers(of client: Int) -> [Int] {
        actors.indices.filter { actors[$0].client == client && actors[$0].entry > 0 && !actors[$0].hasEnded }
    }

    mutating func submit(_ clientRequest: MultiRequest, _ client: Int) {
        guard clients[client].isConnected else { return clients[client].parked.append(clientRequest) }
        clients[client].outstanding.append(clientRequest)
        clients[client].toServer.append(clientRequest)
    }

    mutating func dropConnection(_ number: Int) {
        note("client \(number) has lost its connection")
        (clients[number].isConnected, clients[number].isTakenOver) = (false, false)
        // Writes that the server has forwarded are already in the log. The others may still reach the leader.
        clients[number].stragglers += clients[number].toServer.filter(\.request.isWrite)
        (clients[number].toServer, clients[number].toClient) = ([], [])
        clients[number].watchedHere = []
        servers[number].pending = []
        servers[number].watches.removeAll(of: clients[number].connection)
        for index in log.indices where log[index].origin == number { log[index].origin = nil }
        for path in paths { clients[number].fastPaths[path]?.disconnected() }
        for actor in observers(of: number) { post(actor, .both(.suspended), of: actors[actor].entry) }
        let failed = clients[number].outstanding
        clients[number].outstanding = []
        for clientRequest in failed {
            if case .leftovers(let query) = clientRequest.question {
                postToLeftovers(number, .response(query, .failure(RequestFailure(.connectionLost))))
            }
            if case .shared(let purpose, let request) = clientRequest.question {
                complete(purpose, .failure(RequestFailure(.connectionLost, outcomeIsUnknown: request.isWrite)), number)
            }
            fail(clientRequest, .connectionLost, isSent: true)
        }
        failSharedWatches(number)
    }

    private mutating func fail(_ clientRequest: MultiRequest, _ code: ZooKeeperError.Code, isSent: Bool) {
        let failure = RequestFailure(
            code, outcomeIsUnknown: isSent && clientRequest.request.isWrite, wasNeverSent: !isSent)
        let paths = actors[clientRequest.actor].paths
        post(
            clientRequest.actor, clientRequest.question.post(.failure(failure), session: 0, paths: paths),
            of: clientRequest.entry)
    }

    mutating func reconnect(_ number: Int) {
        // Reconnecting revalidates the session with the leader, which then rejects requests forwarded by the old
        // server.
        if !setting.hasLateWrites { clients[number].stragglers = [] }
        guard !clients[number].isExpired else { return endSession(number) }
        note("client \(number) is connected again")
        if random.chance(50) { catchUp(number) }
        // A server rejects a client that has seen a newer zxid than its own, so it must catch up first.
        if servers[number].tree.lastZxid < clients[number].lastZxid { catchUp(number) }
        lastConnection += 1
        clients[number].connection = ConnectionID(lastConnection)
        clients[number].isConnected = true
        if let packet = clients[number].watches.packet(lastZxid: clients[number].lastZxid) {
            let events = servers[number].watches.set(
                packet, for: clients[number].connection, in: servers[number].tree)
            clients[number].toClient += events.map { .event($0) }
        }
        let parked = clients[number].parked
        clients[number].parked = []
        clients[number].outstanding = parked
        clients[number].toServer = parked
        postToLeftovers(number, .connected)
        for actor in observers(of: number) { post(actor, .both(.connected), of: actors[actor].entry) }
    }

    private mutating func endSession(_ number: Int) {
        note("client \(number) learns that its session has expired")
        let old = clients[number]
        let recipients = observers(of: number).map { ($0, actors[$0].entry) }
        catchUp(number)
        lastConnection += 1
        clients[number] = MultiClient(session: old.session + 1000, connection: lastConnection, setting)
        for (actor, _) in recipients { actors[actor].key = nil }
        for (actor, entry) in recipients { post(actor, .both(.sessionEnded(.sessionExpired)), of: entry) }
        // Contenders that have re-entered have a new entry number by now, so they ignore these failures.
        for clientRequest in old.parked { fail(clientRequest, .sessionExpired, isSent: false) }
    }

    mutating func expireLease(_ number: Int) {
        clients[number].leaseIsValid = false
        for actor in observers(of: number) where actors[actor].isHolding && !actors[actor].isLost {
            post(actor, .both(.leaseEnded(.leaseExpired)))
        }
    }

    mutating func deliver(_ number: Int) {
        switch clients[number].toClient.removeFirst() {
        case .response(let clientRequest, let result, let zxid):
            clients[number].outstanding.removeFirst()
            clients[number].lastZxid = max(clients[number].lastZxid, zxid)
            if case .operation(let queue, let operation) = clientRequest.question {
                clients[number].watches.add(
                    MultiClient.Watcher(
                        actor: clientRequest.actor, entry: clientRequest.entry, queue: queue, operation: operation),
                    for: clientRequest.request, result)
                if case .get(let path, watch: true) = clientRequest.request, case .success = result {
                    clients[number].watchedHere.insert(path)
                }
            }
            let isFirst = updateFastPaths(number, clientRequest, result)
            let session = clients[number].session
            let answer = result.mapError { RequestFailure($0.code, failedOperation: $0.failedOperation) }
            let paths = actors[clientRequest.actor].paths
            post(
                clientRequest.actor,
                clientRequest.question.post(answer, session: session, paths: paths, isFirst: isFirst),
                of: clientRequest.entry)
            if case .leftovers(let query) = clientRequest.question { postToLeftovers(number, .response(query, answer)) }
            if case .shared(let purpose, _) = clientRequest.question { complete(purpose, answer, number) }
            completeSharedWatches(of: clientRequest, answer.map { _ in }, number)
        case .event(let event):
            clients[number].lastZxid = max(clients[number].lastZxid, servers[number].tree.lastZxid)
            clients[number].watchedHere.remove(event.path)
            for watcher in clients[number].watches.take(event) {
                if case .watchParent(let attempt) = watcher.operation {
                    clients[number].fastPaths[event.path]?.recordWatchEnded(attempt)
                }
                guard let machineEvent = watcher.operation.event(event.kind), let actor = watcher.actor else {
                    continue
                }
                post(
                    actor, watcher.queue.map { .multi(.inQueue($0, machineEvent)) } ?? .queue(machineEvent),
                    of: watcher.entry)
            }
        }
    }
}
