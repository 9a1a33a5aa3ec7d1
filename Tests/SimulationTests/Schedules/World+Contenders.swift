import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// A simulated contender: the production state machine plus the state of its driver and its caller.
struct SimulatedContender {
    let number: Int
    let client: Int
    var machine: QueueMachine
    var inbox: [(event: QueueMachine.Event, entry: Int?)] = []
    var isBusy = false
    var entry = 0
    var uuids: [String] = []
    /// Whether the contender receives session state changes.
    var isObserving = false
    var hasArrived = false
    /// Whether the contender has arrived or is scheduled to arrive.
    var isScheduled = false
    var isAwaitingSession = false
    /// Whether the contender has listed the queue.
    var hasListed = false
    var own: QueueMachine.OwnNode?
    /// The session in which the lock was granted.
    var session: Int64 = 0
    var isInBody = false
    var isLost = false
    var hasEndedBody = false
    /// The exit reason that the machine has reported, if any.
    var departure: QueueMachine.ExitReason?
    var hasEnded = false

    /// Whether the contender will downgrade to a read lock.
    var downgrades = false
    /// The number by which a ``TurnProcess`` knows the contender, if its tasks share it.
    var turnNode: Int?

    init(number: Int, client: Int, onlyIfAvailable: Bool, policy: QueuePolicy, rules: InjectedBugs) {
        self.number = number
        self.client = client
        machine = QueueMachine(onlyIfAvailable: onlyIfAvailable, policy: policy, injectedBugs: rules)
    }
}

extension World {
    // MARK: The caller

    mutating func arrive(_ number: Int) {
        contenders[number].hasArrived = true
        if random.chance(setting.timeoutPercent) {
            eventQueue.add(.giveUp(contender: number), at: now + random.waiting(mean: setting.meanWaitTimeout))
        }
        enterUnlessBusy(number)
    }

    /// Schedules the client's next contender, if its contenders run one after another.
    private mutating func scheduleNextContender(after number: Int) {
        guard let rest = setting.meanIdleTime,
            let next = contenders.indices.first(where: {
                contenders[$0].client == contenders[number].client && !contenders[$0].isScheduled
            })
        else { return }
        contenders[next].isScheduled = true
        // Most start immediately, while the previous contender is still leaving.
        eventQueue.add(.arrive(contender: next), at: now + (random.chance(60) ? 0 : random.waiting(mean: rest)))
    }

    mutating func giveUp(_ number: Int) {
        let reason: QueueMachine.ExitReason = random.chance(50) ? .timedOut : .cancelled
        note("c\(number) gives up: \(reason)")
        post(number, .giveUp(reason))
        eventQueue.add(.cleanupTimedOut(contender: number), at: now + 1000)
    }

    mutating func downgrade(_ number: Int) {
        guard contenders[number].isInBody, !contenders[number].isLost else { return }
        note("c\(number) requests a downgrade")
        post(number, .downgrade)
    }

    mutating func endBody(_ number: Int) {
        guard contenders[number].isInBody else { return }
        note("c\(number) ends its body")
        contenders[number].isInBody = false
        contenders[number].hasEndedBody = true
        post(number, .release)
        scheduleNextContender(after: number)
        eventQueue.add(.cleanupTimedOut(contender: number), at: now + 1000)
    }

    // MARK: The driver

    /// Returns `c<number>e<entry>a` padded with zeros. All of these characters are valid hexadecimal digits of a UUID.
    static func uuid(_ number: Int, entry: Int) -> String {
        let text = "c\(number)e\(entry)"
        return text + "a" + String(repeating: "0", count: 31 - text.count)
    }

    mutating func enter(_ number: Int) {
        let client = contenders[number].client
        contenders[number].entry += 1
        contenders[number].own = nil
        contenders[number].isObserving = true
        contenders[number].isAwaitingSession = false
        let uuid = Self.uuid(number, entry: injectedBugs.reusesUUID ? 1 : contenders[number].entry)
        contenders[number].uuids.append(uuid)
        contenders[number].hasListed = false
        let isVacant = clients[client].fastPath.useIfAvailable()
        post(
            number, .enter(uuid: uuid, isConnected: clients[client].link.isConnected, expectsEmptyQueue: isVacant),
            of: contenders[number].entry)
    }

    /// Records the UUID that the machine has chosen for its next entry.
    mutating func recordUUID(of number: Int) {
        let uuid = contenders[number].machine.uuid
        if contenders[number].uuids.last != uuid { contenders[number].uuids.append(uuid) }
    }

    mutating func post(_ number: Int, _ event: QueueMachine.Event?, of entry: Int? = nil) {
        guard let event else { return }
        contenders[number].inbox.append((event, entry))
        guard !contenders[number].isBusy else { return }
        contenders[number].isBusy = true
        while !contenders[number].inbox.isEmpty {
            let (event, entry) = contenders[number].inbox.removeFirst()
            if let entry, entry != contenders[number].entry { continue }
            note("c\(number) <- \(event)")
            let actions = handle(event, number)
            syncSubscription(of: number)
            for action in actions { perform(number, action) }
        }
        contenders[number].isBusy = false
    }

    mutating func send(_ operation: QueueOperation, for number: Int) {
        let client = contenders[number].client
        let entry = contenders[number].entry
        let request =
            if case .ofMachine(.flush) = operation, injectedBugs.syncsForFlush { ServerRequest.sync } else {
                operation.request(
                    on: Self.path, contenders[number].machine.policy, acl: clients[client].acl,
                    record: takesTurns(number) ? Self.turnRecord : [])
            }
        if case .ofMachine(.replace(let name, _)) = operation, injectedBugs.downgradesInTwoSteps {
            let delete = ServerRequest.delete(Self.path.appending(unchecked: name), version: nil)
            return submit(delete, for: .contender(number, entry: entry, operation), client)
        }
        if case .ofMachine(.verify) = operation { reconnectIfLeaseIsStuck(client) }
        let leaves = recordDeleteSent(client, number, operation)
        submit(request, for: .contender(number, entry: entry, operation), client, leaves: leaves)
    }

    private mutating func perform(_ number: Int, _ action: QueueMachine.Action) {
        note("c\(number) -> \(action)")
        checkAction(number, action)
        recordAvailability(number, after: action)
        let client = contenders[number].client
        let entry = contenders[number].entry
        if case .send(.create) = action { recordUUID(of: number) }
        if case .send(.create) = action, clients[client].renewal?.waiters.isEmpty == false {
            return post(number, .renewal(queue: 0, .required), of: entry)
        }
        if case .send(.create) = action, clients[client].renewalGate.isClosed(for: Self.path, at: uptime) {
            return post(number, .renewal(queue: 0, .gateClosed), of: entry)
        }
        if let operation = QueueOperation(action) {
            if operation.isListing { contenders[number].hasListed = true }
            if join(number, operation) { return }
            if !probeFront(insteadOf: operation, number) { send(operation, for: number) }
            return
        }
        let turnNode = contenders[number].turnNode
        defer { if let turnNode { report(action, toProcess: client, node: turnNode) } }
        switch action {
        case .grant(let own):
            contenders[number].own = own
            contenders[number].isInBody = true
            contenders[number].session = clients[client].session
            if turnNode == nil {
                eventQueue.add(.bodyEnds(contender: number), at: now + random.waiting(mean: setting.meanHoldTime))
            }
            eventQueue.add(.holdBecameLong(contender: number), at: now + 100)
            if contenders[number].downgrades {
                eventQueue.add(.downgrade(contender: number), at: now + random.waiting(mean: setting.meanHoldTime / 3))
            }
        case .notifyDowngrade(.success(let own)):
            contenders[number].own = own
        case .lose:
            // The body is cancelled. It ends when it notices the cancellation, which releases the lock.
            contenders[number].isLost = true
            guard turnNode == nil else { break }
            let stopMargin = clients[client].lease.intervals.stopMargin.milliseconds
            eventQueue.add(.bodyEnds(contender: number), at: now + random.within(0...stopMargin / 2))
        case .pause(let pause, let step):
            let length: Int64 =
                switch pause {
                case .backOff(let attempt): min(1000, 10 << Int64(min(attempt, 7)))
                case .untilNextQuorumWrite: clients[client].timeout / 12
                }
            eventQueue.add(.paused(contender: number, entry: entry, step: step), at: now + length)
        case .touchFollowers(let names):
            for name in PermitTouch.order(of: names, recordSize: 0) { read(name, for: .followerTouch, client) }
        case .checkTouch(let name): read(name, for: .touchCheck(number, entry: entry), client)
        case .recordHead(let record):
            submit(ServerRequest(record.request(on: Self.path)), for: .headRecord(number, entry: entry, record), client)
        case .renewal(.start(let czxid)): renew(czxid: czxid, for: number, step: nil)
        case .renewal(.limitWait):
            eventQueue.add(
                .renewalWaitExpired(contender: number, entry: entry), at: now + RenewalAction.waitLimit.milliseconds)
        case .renewal(.awaitResult(let czxid, let step)): renew(czxid: czxid, for: number, step: step)
        case .abandonCreate(let prefix): abandonCreate(prefix, number)
        case .discard(let name):
            let discarder = Discarder(contender: number, entry: entry)
            postToLeftovers(client, .discarded(Self.path.appending(unchecked: name), discarder))
        case .awaitSession: enter(number)
        case .end:
            contenders[number].isObserving = false
            contenders[number].hasEnded = true
            if !contenders[number].hasEndedBody { scheduleNextContender(after: number) }
        default: break
        }
    }
}
