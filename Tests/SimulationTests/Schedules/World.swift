import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Simulates an ensemble, its clients and their contenders in virtual time. The contenders run the production state
/// machine, and a run is fully determined by its setting and seed.
struct World {
    enum ScheduledEvent: Hashable {
        case deliver(Link)
        case maintainSession(client: Int)
        case renewLease(client: Int)
        case backgroundRequest(client: Int)
        case reconnect(client: Int, attempt: Int)
        case paused(contender: Int, entry: Int, step: Int)
        case renewalWaitExpired(contender: Int, entry: Int)
        case cleanupTimedOut(contender: Int)
        case arrive(contender: Int)
        case giveUp(contender: Int)
        case bodyEnds(contender: Int)
        case downgrade(contender: Int)
        case turn(client: Int, TurnProcess.Event)
        case holdBecameLong(contender: Int)
        case leftoversTimer(client: Int, session: Int64)
        case leftoversPause(client: Int, session: Int64)
        case renewalRequests(client: Int, round: Int)
        case resume(ForwardingQueue, MemberID)
        case runElections
        case fault(Fault)
        case heal(Fault, MemberID)
    }

    enum Fault: Int, Hashable, CaseIterable {
        case breakConnection, freeze, partition, crash, election, deposition, abandonment, deletion, externalWrite,
            pathRemoval, forwardingStall, leaderStall, faultyReplay
    }

    let setting: Setting
    let seed: UInt64
    let injectedBugs: SimulationBugs
    var random: SplitMix
    var model: EnsembleModel
    var eventQueue = EventQueue<ScheduledEvent>()
    var clients: [Client] = []
    var contenders: [SimulatedContender] = []
    /// The processes of the first clients, if those take turns.
    var processes: [TurnProcess] = []
    var probes: [Int: Probe] = [:]
    var checker = InvariantChecker()
    /// The availability checks in progress, by contender.
    var checks: [Int: Check] = [:]
    var trace: Trace
    /// The time until which each stalled link between two members delivers nothing.
    var stalledLinks: [Link: Int64] = [:]
    /// Whether fault injection has stopped.
    var faultsStopped = false
    /// The links whose first message is already scheduled for delivery.
    var scheduled: Set<Link> = []
    /// The send times of the messages in flight to each client. See `Setting.responseLatency`.
    private var sendTimes: [Link: [Int64]] = [:]
    /// The link that has just delivered a message.
    private var lastDeliveredLink: Link?
    /// The request that each external client sends once it has connected.
    var externalRequests: [ConnectionID: ServerRequest] = [:]
    private var lastNumber = 0

    static let path = NodePath(unchecked: "/lock")

    init(_ setting: Setting, seed: UInt64, injectedBugs: SimulationBugs = SimulationBugs(), isTracing: Bool = false) {
        self.setting = setting
        self.seed = seed
        self.injectedBugs = injectedBugs
        random = SplitMix(seed: seed)
        trace = Trace(isOn: isTracing)
        var configuration = EnsembleModel.Configuration()
        configuration.members = setting.members
        configuration.tick = setting.tick
        configuration.syncLimit = setting.syncLimit
        configuration.containerCheckInterval = 1 << 50
        model = EnsembleModel(configuration)
        for number in 0..<setting.clients {
            clients.append(Client(number: number, setting, rules: injectedBugs))
            eventQueue.add(.reconnect(client: number, attempt: 0), at: random.within(0...50))
            eventQueue.add(.maintainSession(client: number), at: random.within(0...setting.timeout / 12))
            if let chatter = setting.backgroundRequestInterval {
                eventQueue.add(.backgroundRequest(client: number), at: random.waiting(mean: chatter))
            }
        }
        for number in 0..<setting.contenders {
            let onlyIfAvailable = random.chance(setting.tryLockPercent)
            var policy = QueuePolicy.exclusive
            var downgrades = false
            switch setting.recipe {
            case .mutex: break
            case .readWrite(let writers, let some):
                policy.claim = random.chance(writers) ? .write : .read
                downgrades = policy.claim == .write && random.chance(some)
            case .semaphore(let permits, let most): policy = .permits(1 + random.below(most), of: permits)
            }
            contenders.append(
                SimulatedContender(
                    number: number, client: number % setting.clients, onlyIfAvailable: onlyIfAvailable, policy: policy,
                    rules: injectedBugs.queue))
            contenders[number].downgrades = downgrades
            // If contenders run one after another, schedule only the first of each client. It schedules the next.
            guard setting.meanIdleTime == nil || number < setting.clients else { continue }
            contenders[number].isScheduled = true
            eventQueue.add(.arrive(contender: number), at: random.waiting(mean: setting.meanArrivalTime))
        }
        addProcesses()
        prepareParent()
        eventQueue.add(.runElections, at: 100)
        for fault in Fault.allCases { plan(fault) }
    }

    var now: Int64 { model.now }
    var uptime: Uptime { Uptime(milliseconds: now) }

    mutating func nextNumber() -> Int {
        lastNumber += 1
        return lastNumber
    }

    func note(_ text: @autoclosure () -> String) {
        trace.add(now, text())
    }

    // MARK: Running

    /// Runs the schedule with faults, then continues without faults until all contenders have finished.
    mutating func run() {
        // Background requests continue even after all contenders have finished.
        while now < setting.length, !checker.isDecided, setting.backgroundRequestInterval != nil || !haveCallersEnded {
            advance(to: min(setting.length, now + setting.tick))
        }
        guard !checker.isDecided else { return }
        stopFaults()
        // Let the requests that were still stalled arrive.
        if setting.forwardingStalls != nil { advance(to: now + setting.tick) }
        // Allow time for waiters to take turns and for abandoned sessions to expire.
        let end = now + 40 * setting.timeout + Int64(setting.contenders) * 4 * (setting.meanHoldTime + setting.timeout)
        while now < end, !checker.isDecided, !isFinished { advance(to: now + setting.tick) }
        guard !checker.isDecided else { return }
        for contender in contenders where !contender.hasEnded {
            checker.report("c\(contender.number) is stuck in \(contender.machine.phase)")
        }
        for (client, process) in processes.enumerated() where !process.isFinished {
            checker.report("the tasks of process \(client) never finish")
        }
        let left = checker.contenderNames.keys.sorted() + checker.witnesses.keys.sorted()
        if !left.isEmpty { checker.report("znodes left behind: \(left)") }
    }

    private var haveCallersEnded: Bool { contenders.allSatisfy(\.hasEnded) && processes.allSatisfy(\.isFinished) }
    private var isFinished: Bool { haveCallersEnded && checker.isPathEmpty && clients.allSatisfy { $0.renewal == nil } }

    /// Creates the lock path in advance if the schedule needs a specific first sequence number.
    private mutating func prepareParent() {
        guard setting.firstSequence != 0 else { return }
        var node = Znode(
            data: contenders.first?.machine.policy.parentData ?? ParentData.empty, acl: [.open], lifetime: .persistent,
            zxid: 0, time: 0)
        node.childrenCreated = setting.firstSequence
        for member in model.members.keys { model.members[member]?.tree.insert(Self.path, node, count: 0) }
        let path = Self.path
        model.withLeadership(of: MemberID(0)) { $0.prepared.insert(path, node, count: 0) }
    }

    mutating func advance(to end: Int64) {
        while !checker.isDecided {
            schedule()
            let modelDue = model.nextDue
            let due = min(eventQueue.nextDue ?? .max, modelDue)
            guard due <= end else { break }
            model.pingDelay = random.lateness(setting.pingLateness)
            model.pingResponseDelay = random.lateness(setting.relayLateness)
            if modelDue <= due {
                model.advance(to: due)
            } else if let (due, item) = eventQueue.removeFirst() {
                model.advance(to: due)
                perform(item)
            }
            observe()
        }
        guard !checker.isDecided else { return }
        model.advance(to: max(now, end))
    }

    /// Schedules the delivery of the first message on each link.
    private mutating func schedule() {
        if setting.responseLatency != nil { recordSendTimes() }
        for link in model.deliverable where !scheduled.contains(link) {
            scheduled.insert(link)
            var due = now
            // A message queued directly behind another one arrives right after it.
            let follows = lastDeliveredLink == link
            switch link {
            case .between:
                due += random.within(follows ? 0...1 : setting.memberDelay)
                due = max(due, stalledLinks[link] ?? due)
            case .toMember(let connection), .toClient(let connection):
                due += random.within(follows ? 0...1 : setting.clientDelay)
                guard let client = client(on: connection) else { break }
                due = max(due, clients[client].frozenUntil)
                guard let latency = setting.responseLatency, !faultsStopped, case .toClient = link else { break }
                // The extra latency does not apply to the handshake.
                if clients[client].link.isConnected { due = max(due, (sendTimes[link]?.first ?? now) + latency) }
            }
            eventQueue.add(.deliver(link), at: due)
        }
    }

    private mutating func recordSendTimes() {
        for (link, messages) in model.links {
            guard case .toClient = link else { continue }
            // A broken connection drops its in-flight messages and is never reused.
            let known = sendTimes[link]?.count ?? 0
            if known < messages.count {
                sendTimes[link, default: []] += Array(repeating: now, count: messages.count - known)
            }
        }
    }

    private mutating func perform(_ item: ScheduledEvent) {
        lastDeliveredLink = nil
        switch item {
        case .deliver(let link):
            scheduled.remove(link)
            if sendTimes[link]?.isEmpty == false { sendTimes[link]?.removeFirst() }
            lastDeliveredLink = link
            if case .toClient(let connection) = link, let client = client(on: connection),
                clients[client].frozenUntil > now
            {
                return
            }
            if trace.isOn, case .between(let from, let to) = link,
                case .peer(.touched(let sessions))? = model.links[link]?.first
            {
                note(
                    "member \(from.number) reported to member \(to.number) the active sessions \(sessions.map { $0 & 0xFFFF }.sorted())"
                )
            }
            countLateMessage(on: link)
            guard let packet = model.deliver(link), case .toClient(let connection) = link else { return }
            if let client = client(on: connection) {
                receive(packet, client)
            } else {
                receive(packet, onExternal: connection)
            }
        case .maintainSession(let client): maintainSession(client)
        case .renewLease(let client): renewLease(client)
        case .backgroundRequest(let client): sendBackgroundRequest(client)
        case .reconnect(let client, let attempt): reconnect(client, attempt)
        case .paused(let contender, let entry, let step): post(contender, .paused(step: step), of: entry)
        case .renewalWaitExpired(let contender, let entry): post(contender, .renewal(queue: 0, .waitExpired), of: entry)
        case .cleanupTimedOut(let contender): post(contender, .cleanupTimedOut)
        case .arrive(let contender): arrive(contender)
        case .giveUp(let contender): giveUp(contender)
        case .bodyEnds(let contender): endBody(contender)
        case .downgrade(let contender): downgrade(contender)
        case .turn(let client, let event): handle(event, inProcess: client)
        case .holdBecameLong(let contender): post(contender, .holdBecameLong)
        case .leftoversTimer(let client, let session):
            if clients[client].session == session { postToLeftovers(client, .timerFired) }
        case .leftoversPause(let client, let session):
            if clients[client].session == session { postToLeftovers(client, .paused) }
        case .renewalRequests(let client, let round): sendRenewalRequests(client, round: round)
        case .resume(let queue, let member): resume(queue, of: member)
        case .runElections: runElections()
        case .fault(let fault): inject(fault)
        case .heal(let fault, let member): heal(fault, member)
        }
    }

    func client(on connection: ConnectionID) -> Int? {
        clients.firstIndex { $0.link.connection == connection }
    }
}

/// Switches that each disable one safety mechanism. A mutation test enables one bug at a time.
struct SimulationBugs: Hashable, Sendable {
    var queue = InjectedBugs.none
    var lease = LeaseClock<Uptime>.InjectedBugs.none
    var turns = InjectedTurnBugs.none
    var fastPath = UncontendedFastPath.InjectedBugs()
    /// A contender reuses its UUID in the next session.
    var reusesUUID = false
    /// Recovery sends a `sync` instead of a write. This is unsafe because a deposed leader still responds to a `sync`.
    var syncsForFlush = false
    /// A downgrade deletes the writer's znode and creates the reader's in separate requests.
    var downgradesInTwoSteps = false
    /// A watch is treated as set while its request is still pending.
    var joinsWatchesTooEarly = false
    /// An abandoned create request is checked once, and not again after each reconnect.
    var checksLateCreatesOnce = false
    /// An idle session sends no writes, and so does not notice that a late handshake has moved it.
    var skipsPeriodicWrite = false
    /// A try trusts the listing of a server that may be lagging.
    var checksWithoutBarrier = false
    /// A try stays out of the queue of an idle process that takes turns.
    var rejectsTriesBehindTurns = false
}

/// A human-readable log of a run, for diagnosing a failure.
struct Trace {
    let isOn: Bool
    private final class Lines { var lines: [String] = [] }
    private let lines = Lines()

    init(isOn: Bool) { self.isOn = isOn }

    func add(_ time: Int64, _ text: @autoclosure () -> String) {
        if isOn { lines.lines.append("\(time) ms  \(text())") }
    }

    var text: [String] { lines.lines }
}
