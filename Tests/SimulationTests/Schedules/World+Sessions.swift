import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models a client and its session, following the behaviour of `Session` and the underlying C client.
struct Client {
    enum Link: Hashable {
        case down
        /// The handshake is in progress.
        case associating(ConnectionID)
        case connected(ConnectionID)

        var connection: ConnectionID? {
            switch self {
            case .down: nil
            case .associating(let connection), .connected(let connection): connection
            }
        }

        var isConnected: Bool { if case .connected = self { true } else { false } }
    }

    enum Sender: Hashable {
        case contender(Int, entry: Int, QueueOperation)
        /// The watch on the lock path with the given attempt number. See `UncontendedFastPath`.
        case vacancy(Int)
        case read
        /// The read that drains a connection before the client replaces it.
        case lastRead(ConnectionID)
        case followerTouch
        case check(Int, AvailabilityCheck.Query)
        case headRecord(Int, entry: Int, QueueMachine.HeadRecord)
        case renewal(client: Int, round: Int, index: Int)
        case touchCheck(Int, entry: Int)
        case probe(Int, index: Int)
        case turns(Int, node: Int)
        case leftovers(client: Int, session: Int64, World.Leftovers.Query)
        case heartbeat(client: Int, session: Int64, [World.HeartbeatCheck])
    }

    struct Request: Hashable {
        var number: Int
        var sender: Sender
        var request: ServerRequest
        /// When the request was submitted, even if it then waited for a connection.
        var start: Int64
        var deadline: Int64
        /// If the request deletes a znode at the head of the queue, that znode's sequence number.
        var leaves: Int32?
        /// Whether the server rejects the request as throttled.
        var isThrottled = false
        /// Whether the sender has stopped waiting for the response.
        var isAbandoned = false
    }

    enum Watcher: Hashable {
        case contender(Int, entry: Int, QueueOperation)
        case vacancy(Int)
        case probe(Int)
        case turns(node: Int)
    }

    let number: Int
    /// The ACL of this client's contender znodes.
    let acl: [ACL]
    var link = Link.down
    var session: Int64 = 0
    /// The session timeout: the requested value at first, and the negotiated value after connecting.
    var timeout: Int64
    var lastZxid: Int64 = 0
    /// The zxid up to which received responses and events are known to reflect the ensemble's state.
    var seenZxid: Int64 = 0
    var outstanding: [Request] = []
    var parked: [Request] = []
    var watches = ClientWatches<Watcher>()
    /// The paths watched by a `get` request on the current connection.
    var watchedHere: Set<NodePath> = []
    var watchSharers: [World.WatchSharer] = []
    var lease: Session.LeaseRenewal
    /// When the lease's timer fires, if it is set.
    var renewalDue: Int64?
    var subscriptions: [World.Subscription] = []
    var fastPath: UncontendedFastPath
    /// The attempt numbers of the last requested watch on the lock path and of the last one discarded on a disconnect.
    var lastParentWatch = 0
    var lastForgottenWatch = 0
    var lastReceived: Int64 = 0
    var frozenUntil: Int64 = 0
    var attempts = 0
    var front: QueueFront?
    var leftovers = World.Leftovers()
    var renewal: World.Renewal?
    var renewalSchedule = RenewalSchedule()
    var renewalGate = RenewalGate()
    var availability = AvailabilityCheck.History()
    /// The member that the client most recently left early, until it returns there.
    var abandonedMember: MemberID?
    /// Whether the client has left a member early and has not completed a quorum write since.
    var isMoving = false
    /// The member that the next connection attempt tries first.
    var preferredMember: MemberID?

    init(number: Int, _ setting: Setting, rules: SimulationBugs) {
        self.number = number
        acl = number < setting.privateClients ? [.creator] : [.open]
        fastPath = UncontendedFastPath(
            rules.fastPath, minimumStreak: setting.fastPathThreshold ?? UncontendedFastPath.defaultMinimumStreak)
        timeout = setting.timeout
        var settings = Session.LeaseSettings()
        if setting.tickIsKnown { settings.clock.tick = .milliseconds(setting.tick) }
        lease = Session.LeaseRenewal(settings, timeout: .milliseconds(timeout))
        lease.clock = LeaseClock(timeout: lease.clock.timeout, configuration: settings.clock, injectedBugs: rules.lease)
    }

    /// A number that differs for each connection.
    var epoch: UInt64 { UInt64(attempts) }

    func isValid(at now: Int64) -> Bool {
        lease.clock.validUntil.map { $0.milliseconds > now } ?? false
    }

    var leaseText: String { "until \(lease.clock.validUntil.map { "\($0.milliseconds)" } ?? "never")" }
}

extension World {
    // MARK: Connecting

    mutating func reconnect(_ number: Int, _ attempt: Int) {
        guard clients[number].link == .down, clients[number].attempts == attempt else { return }
        let members = model.members.keys.sorted().filter { model.members[$0]?.isServing == true }
        let preferred = clients[number].preferredMember.take()
        guard let member = preferred ?? random.element(of: members), let connection = model.open(with: member) else {
            return scheduleReconnect(number, in: 50)
        }
        clients[number].lease.clock.recordNoConnection(at: uptime)
        clients[number].link = .associating(connection)
        clients[number].lastReceived = now
        note("client \(number) connects with member \(member.number)")
        model.send(
            .connect(
                session: clients[number].session, timeout: setting.timeout, lastZxid: clients[number].lastZxid),
            on: connection)
    }

    mutating func scheduleReconnect(_ number: Int, in delay: Int64) {
        clients[number].attempts += 1
        eventQueue.add(.reconnect(client: number, attempt: clients[number].attempts), at: now + delay)
    }

    /// Drops the client's connection and fails the requests that were in flight on it.
    mutating func dropConnection(_ number: Int) {
        guard let connection = clients[number].link.connection else { return }
        note("client \(number) has lost its connection")
        let wasConnected = clients[number].link.isConnected
        model.breakConnection(connection)
        clients[number].link = .down
        clients[number].lease.clock.disconnected()
        clients[number].fastPath.disconnected()
        clients[number].watchedHere = []
        clients[number].lastForgottenWatch = clients[number].lastParentWatch
        scheduleReconnect(number, in: 1 + random.within(0...(setting.reconnectDelay ?? setting.timeout / 20)))
        guard wasConnected else { return }
        scheduleRenewal(number)
        for contender in attached(to: number) { post(contender, .suspended, of: contenders[contender].entry) }
        let failed = clients[number].outstanding
        clients[number].outstanding = []
        for request in failed { fail(request, .connectionLost, isSent: true) }
        failSharedWatches(.connectionLost, number)
    }

    func attached(to number: Int) -> [Int] {
        contenders.indices.filter { contenders[$0].client == number && contenders[$0].isObserving }
    }

    mutating func endSession(_ number: Int) {
        note("client \(number) learns that its session has expired")
        checker.sessionsEnded += 1
        let (outstanding, parked) = (clients[number].outstanding, clients[number].parked)
        let (hasSeen, attempts) = (clients[number].seenZxid, clients[number].attempts)
        if let connection = clients[number].link.connection { model.breakConnection(connection) }
        let observers = attached(to: number)
        let entries = contenders.map(\.entry)
        // Start the next session. The old session's remaining events are delivered before or while it connects.
        clients[number] = Client(number: number, setting, rules: injectedBugs)
        clients[number].seenZxid = hasSeen
        clients[number].attempts = attempts
        scheduleReconnect(number, in: random.within(0...20))
        for contender in observers { post(contender, .sessionEnded(.sessionExpired), of: entries[contender]) }
        for request in outstanding { fail(request, .sessionExpired, isSent: true) }
        for request in parked { fail(request, .sessionExpired, isSent: false) }
    }

    // MARK: Packets

    mutating func receive(_ packet: ServerPacket, _ number: Int) {
        clients[number].lastReceived = now
        switch packet {
        case .connected(let session, let timeout): connected(number, session, timeout)
        case .expired: endSession(number)
        case .closed: dropConnection(number)
        case .response(let request, let zxid, let result):
            clients[number].lastZxid = max(clients[number].lastZxid, zxid)
            clients[number].seenZxid = max(clients[number].seenZxid, zxid)
            guard let index = clients[number].outstanding.firstIndex(where: { $0.number == request }) else { return }
            answered(number, clients[number].outstanding.remove(at: index), result)
        case .event(let event):
            if event.kind == .deleted, let zxid = checker.deletions[String(event.path.name)] {
                clients[number].seenZxid = max(clients[number].seenZxid, zxid)
            }
            clients[number].watchedHere.remove(event.path)
            for watcher in clients[number].watches.take(event) {
                switch watcher {
                case .contender(let contender, let entry, let operation):
                    if let machineEvent = operation.event(event.kind) { post(contender, machineEvent, of: entry) }
                case .probe(let id): probeWatchFired(id)
                case .turns(let node): foundContenders(number, node: node)
                case .vacancy(let attempt):
                    if attempt > clients[number].lastForgottenWatch {
                        clients[number].fastPath.recordWatchEnded(attempt)
                    }
                }
            }
        case .pong, .authenticated, .watchesSet: break
        }
    }

    private mutating func connected(_ number: Int, _ session: Int64, _ timeout: Int64) {
        guard case .associating(let connection) = clients[number].link else { return }
        note("client \(number) is connected, session \(session)")
        clients[number].session = session
        clients[number].timeout = timeout
        if clients[number].acl == [.creator] {
            model.send(.authenticate(.digest(user: "c\(number)", password: "")), on: connection)
        }
        if let packet = clients[number].watches.packet(lastZxid: clients[number].lastZxid) {
            model.send(.setWatches(packet), on: connection)
        }
        sendParked(number)
        clients[number].link = .connected(connection)
        clients[number].lease.connected(timeout: .milliseconds(timeout))
        clients[number].lease.lastRequestTime = uptime
        clients[number].lease.lastHeartbeat = nil
        scheduleRenewal(number)
        countReturn(number, connection)
        if !injectedBugs.checksLateCreatesOnce { postToLeftovers(number, .connected) }
        for contender in attached(to: number) { post(contender, .connected, of: contenders[contender].entry) }
    }

    private mutating func answered(_ number: Int, _ request: Client.Request, _ result: Result<Reply, TransportError>) {
        let result = request.isThrottled ? .failure(.server(.throttled)) : result
        if result.isAnswer, !request.isAbandoned {
            clients[number].lease.recordResponse(
                from: Uptime(milliseconds: request.start), to: uptime,
                isQuorumWrite: request.request.isWrite && result.code == nil)
            if request.request == .sync, result.code == nil {
                clients[number].lease.clock.recordSync(from: Uptime(milliseconds: request.start), to: uptime)
            }
            note(
                """
                client \(number) received the response to \(request.request.isWrite ? "a write" : "a read") sent at \(request.start); lease: \
                \(clients[number].leaseText)
                """)
        }
        if case .failure(let refusal) = result, refusal.code == .noNode {
            completeHeartbeat(request, missing: refusal.failedOperation)
        } else {
            completeHeartbeat(request)
        }
        if request.request.isWrite, result.code == nil { countCompletedMove(number) }
        completeLeftoversRequest(
            request, result.mapError { RequestFailure($0.code, failedOperation: $0.failedOperation) })
        completeLastRead(request)
        if setting.firstSequence > 0, case .success(.children(let names, _)) = result {
            clients[number].renewalGate.record(QueueListing(names), of: Self.path, at: uptime)
        }
        shareListing(in: result, number)
        completeCheckRequest(request, result.mapError { RequestFailure($0.code) })
        if case .headRecord(let contender, let entry, let record) = request.sender, case .success = result {
            post(contender, record.success, of: entry)
        }
        completeRenewalRequest(request, result.mapError { RequestFailure($0.code, outcomeIsUnknown: $0.mayBeExecuted) })
        if case .probe(let id, _) = request.sender {
            clients[number].watches.add(.probe(id), for: request.request, result)
        }
        if case .turns(_, let node) = request.sender {
            clients[number].watches.add(.turns(node: node), for: request.request, result)
        }
        completeTouchRead(request, result.mapError { RequestFailure($0.code) }, number)
        completeProbeRequest(request, result.mapError { RequestFailure($0.code) })
        if case .probe = request.sender {
            completeSharedWatches(of: request.request, result.map { _ in }.mapError { RequestFailure($0.code) }, number)
        }
        completeTurnListing(request, result.mapError { RequestFailure($0.code) })
        if case .vacancy(let attempt) = request.sender { handleParentWatchResponse(number, attempt, request, result) }
        if case .contender(let contender, let entry, let operation) = request.sender {
            clients[number].watches.add(.contender(contender, entry: entry, operation), for: request.request, result)
            if case .get(let path, watch: true) = request.request, case .success = result {
                clients[number].watchedHere.insert(path)
            }
            guard !request.isAbandoned else {
                let answer = result.map { _ in }.mapError { RequestFailure($0.code) }
                return completeSharedWatches(of: request.request, answer, number)
            }
            if case .ofMachine(.replace(_, let reader)) = operation, case .delete = request.request,
                case .success = result
            {
                // The second step of the downgrade. See `SimulationBugs.downgradesInTwoSteps`.
                let node = Self.path.appending(unchecked: reader)
                return submit(
                    .create(node, data: [], mode: .ephemeral, acl: clients[number].acl), for: request.sender, number)
            }
            let answer: Result<QueueResponse, RequestFailure> = result.map { reply in
                QueueResponse(to: operation, reply, in: clients[number].session)
            }.mapError { refusal in
                RequestFailure(refusal.code, outcomeIsUnknown: refusal.mayBeExecuted && operation.isWrite)
            }
            if let last = request.leaves, case .success = result { recordDelete(number, last) }
            // The lock path is a child of the root, which always exists, so a single create is enough.
            if case .ofMachine(.createParents) = operation, case .failure(let failure) = answer,
                failure.code == .nodeExists
            {
                post(contender, operation.event(.success(.done)), of: entry)
            } else {
                let isFirst = recordCreate(number, contender, answer)
                post(contender, operation.event(answer, isFirst: isFirst), of: entry)
            }
            completeSharedWatches(of: request.request, answer.map { _ in }, number)
        }
    }

    mutating func fail(_ request: Client.Request, _ code: ZooKeeperError.Code, isSent: Bool) {
        completeHeartbeat(request)
        completeLastRead(request)
        completeLeftoversRequest(request, .failure(RequestFailure(code)))
        completeCheckRequest(request, .failure(RequestFailure(code)))
        completeProbeRequest(request, .failure(RequestFailure(code)))
        completeTurnListing(request, .failure(RequestFailure(code)))
        completeRenewalRequest(
            request, .failure(RequestFailure(code, outcomeIsUnknown: isSent && request.request.isWrite)))
        guard !request.isAbandoned, case .contender(let contender, let entry, let operation) = request.sender else {
            return
        }
        let failure = RequestFailure(
            code, outcomeIsUnknown: isSent && request.request.isWrite, wasNeverSent: !isSent)
        post(contender, operation.event(.failure(failure)), of: entry)
    }

    // MARK: Requests

    mutating func submit(
        _ request: ServerRequest, for sender: Client.Sender, _ number: Int, leaves: Int32? = nil, timeout: Int64? = nil
    ) {
        var request = Client.Request(
            number: nextNumber(), sender: sender, request: request, start: now,
            deadline: now + (timeout ?? 2 * setting.timeout), leaves: leaves)
        request.isThrottled = setting.throttled > 0 && !faultsStopped && random.chance(setting.throttled)
        let isParked =
            if case .lastRead = sender { false } else {
                !clients[number].link.isConnected || clients[number].lease.isReconnecting
            }
        isParked ? clients[number].parked.append(request) : send(request, number)
    }

    /// Sends the parked requests in order, except for the creates of calls that have ended. See `RequestOwner`.
    private mutating func sendParked(_ number: Int) {
        while !clients[number].parked.isEmpty {
            let request = clients[number].parked.removeFirst()
            if case .contender(let contender, _, .ofMachine(.create)) = request.sender,
                contenders[contender].machine.exitReason != nil
            {
                fail(request, .connectionLost, isSent: false)
            } else {
                send(request, number)
            }
        }
    }

    private mutating func send(_ request: Client.Request, _ number: Int) {
        guard let connection = clients[number].link.connection else { return }
        clients[number].outstanding.append(request)
        // Replace a throttled request with a harmless read, so that its response still arrives in order.
        let packet = request.isThrottled ? .exists(.root, watch: false) : request.request
        model.send(.request(number: request.number, packet), on: connection)
    }

    // MARK: Time

    /// Closes a silent connection and times out overdue requests.
    mutating func maintainSession(_ number: Int) {
        eventQueue.add(.maintainSession(client: number), at: now + setting.timeout / 24)
        let client = clients[number]
        let silenceLimit = client.link.isConnected ? 2 * client.timeout / 3 : client.timeout / 3
        if client.link != .down, now - client.lastReceived > silenceLimit { dropConnection(number) }
        leaveSilentServer(number)
        expireRequests(number)
    }

    /// Sends an unrelated application request in the same session.
    mutating func sendBackgroundRequest(_ number: Int) {
        guard !faultsStopped, let chatter = setting.backgroundRequestInterval else { return }
        eventQueue.add(.backgroundRequest(client: number), at: now + 1 + random.waiting(mean: chatter))
        guard clients[number].link.isConnected, clients[number].outstanding.count < 8 else { return }
        let isWrite = random.below(setting.backgroundWriteRatio) == 0
        submit(isWrite ? .commit([.check(.root, version: nil)]) : .exists(.root, watch: false), for: .read, number)
    }

    private mutating func expireRequests(_ number: Int) {
        let now = now
        guard let first = (clients[number].outstanding + clients[number].parked).map(\.deadline).min(), first <= now
        else { return }
        let parked = clients[number].parked.filter { $0.deadline <= now }
        clients[number].parked.removeAll { $0.deadline <= now }
        var overdue: [Client.Request] = []
        for index in clients[number].outstanding.indices
        where clients[number].outstanding[index].deadline <= now && !clients[number].outstanding[index].isAbandoned {
            overdue.append(clients[number].outstanding[index])
            clients[number].outstanding[index].isAbandoned = true
        }
        for request in overdue {
            if case .vacancy(let attempt) = request.sender { clients[number].fastPath.recordWatchEnded(attempt) }
            fail(request, .requestTimedOut, isSent: true)
        }
        for request in parked { fail(request, .requestTimedOut, isSent: false) }
        failSharedWatches(.requestTimedOut, number)
    }
}

extension Result<Reply, TransportError> {
    fileprivate var code: ZooKeeperError.Code? { if case .failure(let refusal) = self { refusal.code } else { nil } }
    fileprivate var isAnswer: Bool { code.map(\.isServerResponse) ?? true }
}
