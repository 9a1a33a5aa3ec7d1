import ZooKeeper

@testable import ZooKeeperLocks

extension SmallWorld {
    // MARK: The session

    mutating func dropConnection(_ number: Int) {
        note("client \(number) has lost its connection")
        clients[number].isConnected = false
        // Writes that the server has forwarded are already in the log. The others may still reach the leader.
        clients[number].stragglers = clients[number].toServer.filter(\.operation.isWrite)
        clients[number].toServer = []
        clients[number].toClient = []
        servers[number].pending = []
        servers[number].watches = []
        clients[number].fastPath?.disconnected()
        clients[number].watches.removeAll { $0.name == .parent }
        for index in clients[number].watches.indices { clients[number].watches[index].isCurrent = false }
        for index in log.indices where Int(log[index].origin) == number { log[index].origin = -1 }
        for contender in observers(of: number) { post(contender, .suspended) }
        let failed = clients[number].outstanding
        clients[number].outstanding = []
        for clientRequest in failed { fail(clientRequest, .connectionLost, isSent: true) }
        failSharedWatches(number)
    }

    func observers(of number: Int) -> [Int] {
        contenders.indices.filter {
            contenders[$0].client == number && contenders[$0].hasEntered && !contenders[$0].hasEnded
        }
    }

    mutating func fail(_ clientRequest: SmallRequest, _ code: ZooKeeperError.Code, isSent: Bool) {
        // The watch on the parent was already discarded when the connection was lost.
        if case .watchParent = clientRequest.operation { return }
        let failure = RequestFailure(
            code, outcomeIsUnknown: isSent && clientRequest.operation.isWrite, wasNeverSent: !isSent)
        guard contenders[Int(clientRequest.contender)].entry == clientRequest.entry else { return }
        // The deletes of a session end with it.
        if clientRequest.discardScope != nil, code == .sessionExpired { return }
        respond(to: clientRequest, .failure(failure))
    }

    private mutating func respond(
        to clientRequest: SmallRequest, _ answer: Result<QueueResponse, RequestFailure>, isFirst: Bool = false
    ) {
        if let scope = clientRequest.discardScope { return continueDiscard(clientRequest, scope, after: answer) }
        post(Int(clientRequest.contender), clientRequest.operation.event(answer, isFirst: isFirst))
    }

    mutating func reconnect(_ number: Int, _ isCatchingUp: Bool) {
        // Reconnecting revalidates the session with the leader, which then rejects requests forwarded by the old
        // server.
        clients[number].stragglers = []
        guard !expired.contains(clients[number].session) else { return endSession(number) }
        note("client \(number) is connected again")
        if isCatchingUp { catchUp(number) }
        clients[number].isConnected = true
        for watcher in clients[number].watches {
            let isOnParent = watcher.name == .children
            let node = isOnParent ? .parent : watcher.name
            if isOnParent ? servers[number].tree.hasParent : servers[number].tree.contains(node) {
                if !servers[number].watches.contains(watcher.name) { servers[number].watches.append(watcher.name) }
            } else if !clients[number].toClient.contains(where: { $0.isDeletion(of: node) }) {
                clients[number].toClient.append(.deleted(node))
            }
        }
        let parked = clients[number].parked
        clients[number].parked = []
        clients[number].outstanding = parked
        clients[number].toServer = parked
        for contender in observers(of: number) { post(contender, .connected) }
    }

    private mutating func catchUp(_ number: Int) {
        while servers[number].applied < log.count {
            servers[number].tree.apply(log[servers[number].applied].change)
            servers[number].applied += 1
        }
    }

    private mutating func endSession(_ number: Int) {
        note("client \(number) learns that its session has expired")
        let old = clients[number]
        let entries = contenders.map(\.entry)
        catchUp(number)
        clients[number] = SmallClient(
            session: old.session + 8, fastPath: fastPathRules.map { UncontendedFastPath($0, minimumStreak: 0) })
        for contender in observers(of: number) where contenders[contender].entry == entries[contender] {
            post(contender, .sessionEnded(.sessionExpired))
        }
        // Contenders that have re-entered have a new entry number by now, so they ignore these failures.
        for clientRequest in old.parked { fail(clientRequest, .sessionExpired, isSent: false) }
    }

    mutating func expireLease(_ number: Int) {
        clients[number].leaseIsValid = false
        for contender in observers(of: number) where contenders[contender].isInBody && !contenders[contender].isLost {
            post(contender, .leaseEnded(.leaseExpired))
        }
    }

    mutating func deliver(_ number: Int) {
        switch clients[number].toClient.removeFirst() {
        case .response(let clientRequest, let result):
            clients[number].outstanding.removeFirst()
            if let name = clientRequest.operation.watched, case .success = result {
                clients[number].watches.append(.init(clientRequest: clientRequest, name: name))
            }
            let isFirst = updateFastPath(number, clientRequest, result)
            let answer = result.mapError(\.failure)
            if contenders[Int(clientRequest.contender)].entry == clientRequest.entry {
                respond(to: clientRequest, answer, isFirst: isFirst)
            }
            completeSharedWatches(of: clientRequest.operation, answer, number)
        case .deleted(let name):
            if name == .parent { notifyWatchers(number, .children, .deleted) }
            notifyWatchers(number, name, .deleted)
        case .changed(let name): notifyWatchers(number, name, name == .children ? .childrenChanged : .dataChanged)
        }
    }

    private mutating func notifyWatchers(_ number: Int, _ name: Name, _ kind: WatchEvent.Kind) {
        let fired = clients[number].watches.filter { $0.name == name }
        clients[number].watches.removeAll { $0.name == name }
        for watcher in fired {
            if case .watchParent(let attempt) = watcher.clientRequest.operation {
                clients[number].fastPath?.recordWatchEnded(attempt)
            }
        }
        for watcher in fired
        where contenders[Int(watcher.clientRequest.contender)].entry == watcher.clientRequest.entry {
            guard let event = watcher.clientRequest.operation.event(kind) else { continue }
            post(Int(watcher.clientRequest.contender), event)
        }
    }

    // MARK: Contenders

    mutating func enter(_ number: Int) {
        contenders[number].hasEntered = true
        contenders[number].entry += 1
        contenders[number].own = nil
        contenders[number].unconfirmedWatches = []
        let uuid = Name.uuid(number, contenders[number].entry)
        let isConnected = clients[contenders[number].client].isConnected
        let isVacant = clients[contenders[number].client].fastPath?.useIfAvailable() ?? false
        post(number, .enter(uuid: uuid, isConnected: isConnected, expectsEmptyQueue: isVacant))
    }

    mutating func endBody(_ number: Int) {
        contenders[number].isInBody = false
        contenders[number].hasEndedBody = true
        post(number, .release)
    }

    mutating func post(_ number: Int, _ event: QueueMachine.Event?) {
        guard let event = event.map({ distort($0, for: number) }) else { return }
        let previousWait = contenders[number].wait
        note("c\(number) <- \(event)")
        let isValid = clients[contenders[number].client].leaseIsValid
        let skipsListing = contenders[number].machine.expectsEmptyQueue
        var joined: [QueueMachine.Event?] = []
        for action in contenders[number].machine.handle(event, leaseIsValid: isValid) {
            if skipsListing, case .grant = action { grantsWithoutList += 1 }
            guard let sharing = join(number, action) else {
                perform(number, action)
                continue
            }
            if case .isSet(let event) = sharing { joined.append(event) }
        }
        if lastHeadDecided(event, for: number, after: previousWait) { lastHeadDecisions += 1 }
        for event in joined { post(number, event) }
    }

    private mutating func perform(_ number: Int, _ action: QueueMachine.Action) {
        note("c\(number) -> \(action)")
        if contenders[number].hasEnded { report("c\(number) has already ended, but requests \(action)") }
        let client = contenders[number].client
        if number == omitsRecord, case .send(.delete(let name, recordingAt: _?)) = action {
            return perform(number, .send(.delete(name)))
        }
        if let operation = QueueOperation(action) {
            var clientRequest = SmallRequest(
                contender: UInt8(number), entry: contenders[number].entry, operation: operation)
            clientRequest.releasesHead = recordDeleteSent(number, client, operation)
            return submit(clientRequest, client)
        }
        switch action {
        case .grant(let own): grant(number, own)
        case .lose: contenders[number].isLost = true
        case .pause(let pause, let step):
            // Drop older pauses. They would fire with a stale step and have the same effect as this one.
            contenders[number].pauses = [(step, pause)]
        case .discard(let name): discard(name, .nodeAndWitness, of: number)
        case .abandonCreate(let prefix): abandonCreate(prefix, of: number)
        case .awaitSession: enter(number)
        case .notifyDowngrade(.success(let own)): contenders[number].own = own
        case .reportExit(let departure, _):
            if contenders[number].hasDeparted { report("c\(number) departs twice") }
            contenders[number].hasDeparted = true
            if case .failed(let failure, let operation) = departure {
                report("c\(number) fails: \(failure.code) (\(operation))")
            }
        case .reportOrphan(let name, _): report("c\(number) leaves \(name) behind")
        case .end:
            contenders[number].hasEnded = true
            contenders[number].pauses = []
            if contenders[number].isInBody, !contenders[number].isLost { report("c\(number) ends during its body") }
            for name in remainingNames(of: number) { report("c\(number) has ended, but \(name.string) still exists") }
        default: break
        }
    }

    private mutating func report(_ text: String) {
        if !checksOnlyExclusion { violation = violation ?? text }
    }

    /// Returns whether the contender is running its body in a session whose lease is valid. That includes a body that
    /// was cancelled because the lock seemed lost, and has not stopped yet.
    private func holdsValidLease(_ contender: SmallContender) -> Bool {
        let client = clients[contender.client]
        return contender.isInBody && client.leaseIsValid && client.session == contender.session
    }

    private mutating func grant(_ number: Int, _ own: QueueMachine.OwnNode) {
        let client = contenders[number].client
        if contenders[number].isInBody || contenders[number].hasEndedBody { report("c\(number) is granted twice") }
        if contenders[number].hasDeparted { report("c\(number) is granted after departing") }
        contenders[number].own = own
        contenders[number].isInBody = true
        contenders[number].session = clients[client].session
        guard clients[client].leaseIsValid else { return report("c\(number) is granted without a lease") }
        let czxid = Int16(own.czxid)
        let name = Name(own.name)
        // The contender cannot know yet that its znode was deleted, and will be notified shortly.
        if deletedExternally.contains(name) { return }
        let policy = contenders[number].machine.policy
        if policy.isExclusive {
            if czxid <= lastToken { report("c\(number) is granted token \(czxid) after \(lastToken)") }
            lastToken = max(lastToken, czxid)
        }
        checkMutualExclusion(of: number)
        guard let node = tree.nodes.first(where: { $0.name == name }) else {
            return report("c\(number) is granted without its node")
        }
        if node.czxid != czxid { report("c\(number) has the wrong token") }
        if let ahead = blocker(of: policy, name) { report("c\(number) is granted, but \(ahead.string) is ahead") }
    }

    /// Checks that the new holder does not conflict with other contenders that are running their bodies.
    private mutating func checkMutualExclusion(of number: Int) {
        let holders = contenders.indices.filter { other in
            guard other == number || holdsValidLease(contenders[other]) else { return false }
            // Ignore holders whose znode was deleted externally, because they are notified with a delay.
            return !(contenders[other].own.map { deletedExternally.contains(Name($0.name)) } ?? false)
        }
        guard holders.count > 1 else { return }
        let claims = holders.map { contenders[$0].machine.effectiveClaim }
        let isAllowed =
            if let permits {
                claims.reduce(0) { if case .permits(let count) = $1 { $0 + count } else { $0 } } <= permits
            } else {
                claims.allSatisfy { $0 == .read }
            }
        if !isAllowed {
            let names = holders.map { "c\($0)" }.joined(separator: " and ")
            violation = violation ?? "\(names) are in their bodies, and their leases are valid"
        }
    }
}

extension SmallPacket {
    func isDeletion(of name: Name) -> Bool {
        if case .deleted(name) = self { true } else { false }
    }
}

extension QueueOperation {
    /// The znode or child list that this request watches.
    fileprivate var watched: Name? {
        switch self {
        case .ofMachine(.watch(let name)): Name(name)
        case .ofMachine(.listAndWatch): .children
        case .watchParent: .parent
        default: nil
        }
    }
}
