import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Simulates contenders that acquire several locks atomically alongside contenders that acquire a single lock. All of
/// them run the production state machines.
///
/// The model has a leader's data tree and one server per client, which applies the leader's log after an arbitrary
/// delay. Connections can break, sessions can expire, znodes can be deleted externally, and a server can replay its log
/// incorrectly.
///
/// There is no clock: the seed selects the next step from all enabled steps. As in ``SmallWorld``, a lease is a flag
/// that is cleared before its session expires.
struct MultiWorld {
    struct Setting: Sendable {
        var paths = 3
        var clients = 3
        /// The number of multi-lock contenders (`groups`) and single-lock contenders (`singles`).
        var groups = 3
        var singles = 2
        /// The percentage of steps in which idle contenders are prevented from starting a new round.
        var idlePercent = 0
        /// The number of acquisition rounds per contender.
        var rounds = 2
        var breaks = 0
        /// Whether the writes of a lost connection can still be executed after the client has reconnected.
        var hasLateWrites = false
        /// Whether the locks are keys, whose paths the clients create with each entry and delete after it.
        var hasKeys = false
        /// The number of single-lock contenders that use a plain lock even so, which can share a transaction with keys.
        var plainLocks = 0
        /// If set, single locks share transactions once this many writes are in flight, and their keys use a ``KeyTable``.
        var groupWindow: Int?
        var groupBugs = InjectedGroupBugs.none
        var expiries = 0
        var cancellations = 0
        var deletions = 0
        var pathRemovals = 0
        /// The maximum number of times that a server restarts with the replay bug.
        var reloads = 0
        var replayFaults = ReplayFault.allCases
        /// The maximum number of writes by which a server can lag behind the leader.
        var lag = 3
        /// The percentage of multi-lock contenders that acquire their locks only if all are available.
        var tryLockPercent = 0
        /// Whether contender znodes are readable only by the client that created them.
        var isPrivate = false
        /// If set, clients skip listing the queues that they know to be uncontended. Each queue starts with this value.
        var fastPath: UncontendedFastPath?
        /// Injected bugs of the multi-lock contenders.
        var injectedBugs = InjectedMultiLockBugs.none
        var takesOneFirst = false
        var kinds = Set(Violation.Kind.allCases)
    }

    struct Violation: Hashable, Sendable, CustomStringConvertible {
        enum Kind: Hashable, Sendable, CaseIterable { case deadlock, exclusion, allOrNothing, token, leftover, failure }

        var kind: Kind
        var text: String
        var description: String { "\(kind): \(text)" }
    }

    enum Step: Hashable {
        case enter(Int), endBody(Int), pause(Int, Int), cleanUpKeys(Int)
        case serve(Int), apply(Int), deliver(Int), straggle(Int), reconnect(Int), renew(Int), noticeTakeover(Int)
        case cut(Int), lapse(Int), expire(Int), giveUp(Int), delete(NodePath), reap(NodePath)
        /// The client's server restarts, and the fault affects these contenders.
        case reload(Int, [NodePath], ReplayFault)
    }

    /// A caller that acquires the same locks in every round.
    struct Contender {
        var client: Int
        var paths: [NodePath]
        var rounds: Int
        /// The groups of locks to acquire in sequence. There is only one stage unless a bug is injected.
        var stages: [[NodePath]] = []
        /// One attempt for each stage that has started.
        var actors: [Int] = []
        var isInBody = false
        var isLost = false
        var isLeaving = false
        var onlyIfAvailable = false
    }

    let setting: Setting
    var random: SplitMix
    let paths: [NodePath]
    var tree = DataTree()
    var log: [MultiLogEntry] = []
    var zxid: Int64 = 0
    var servers: [MultiServer]
    var clients: [MultiClient]
    var contenders: [Contender] = []
    var actors: [MultiAttempt] = []
    var inbox: [(actor: Int, post: MultiEvent, entry: Int?)] = []
    var isBusy = false
    var budget: Setting
    var deletedExternally: Set<NodePath> = []
    var tokens: [NodePath: Int64] = [:]
    var bodies = 0
    var groupBodies = 0
    /// The number of grants to contenders that did not list the queue.
    var grantsWithoutList = 0
    /// The number of watches that were shared instead of requested.
    var watchesJoined = 0
    var groupGrantsWithoutList = 0
    /// The number of faults injected.
    var faultCount = 0
    /// The number of znodes that ``LeftoverNodes`` has removed.
    var lateNodesRemoved = 0
    /// The name prefixes of the znodes that ``LeftoverNodes`` is responsible for.
    var abandonedPrefixes: [String] = []
    var sentWrites: [[Member]] = []
    /// The outcomes of the transactions that several writes have shared.
    var transactions = (succeeded: 0, failed: 0, lost: 0)
    var pathsDeletedByReleases = 0
    var violation: Violation?
    var lastConnection = 0
    /// The trace, which is recorded only when a run is replayed.
    var trace: [String]?

    init(_ setting: Setting, seed: UInt64) {
        self.setting = setting
        budget = setting
        random = SplitMix(seed: seed)
        paths = (0..<setting.paths).map { NodePath(unchecked: "/p\($0)") }
        servers = Array(repeating: MultiServer(), count: setting.clients)
        clients = (0..<setting.clients).map { MultiClient(session: Int64($0 + 1), connection: $0, setting) }
        lastConnection = setting.clients
        for number in 0..<setting.groups + setting.singles {
            let isGroup = number < setting.groups
            var contender = Contender(client: random.below(setting.clients), paths: [], rounds: setting.rounds)
            contender.paths = isGroup ? randomPaths() : [paths[random.below(paths.count)]]
            contender.onlyIfAvailable = isGroup && random.chance(setting.tryLockPercent)
            contenders.append(contender)
        }
        // Create about half of the lock paths in advance. Contenders must create the others.
        for path in paths where random.chance(50) {
            write(.create(path, data: ParentData.empty, mode: .persistent, acl: [.open]), session: 0, origin: nil)
        }
    }

    /// Returns two or more lock paths in random order.
    private mutating func randomPaths() -> [NodePath] {
        var rest = paths
        var some: [NodePath] = []
        let count = min(paths.count, 2 + random.below(paths.count - 1))
        while some.count < count { some.append(rest.remove(at: random.below(rest.count))) }
        return some
    }

    // MARK: Running

    mutating func run() {
        var left = 60_000
        while violation == nil {
            let steps = candidateSteps
            let faults = random.chance(2) ? faults : []
            guard let step = random.element(of: faults.isEmpty ? steps : faults) else { break }
            take(step)
            if !faults.isEmpty { faultCount += 1 }
            left -= 1
            guard left == 0 else { continue }
            let unfinished = unfinished
            report(.deadlock, "not finished after 60,000 steps: \(unfinished)")
        }
        checkEnd()
    }

    /// Checks a state in which only faults can still occur.
    mutating func checkEnd() {
        let unfinished = unfinished
        if !unfinished.isEmpty { return report(.deadlock, unfinished) }
        let nodes = contenderNodes + witnessNodes
        if !nodes.isEmpty { report(.leftover, "znodes left behind: \(nodes)") }
        checkKeysAtEnd()
    }

    /// All contender znodes in the leader's tree.
    var contenderNodes: [NodePath] {
        tree.nodes.keys.filter { ContenderName(String($0.name)) != nil }.sorted { $0.string < $1.string }
    }

    var witnessNodes: [NodePath] {
        tree.nodes.keys.filter { Witness.isWitness($0.nameString) }.sorted { $0.string < $1.string }
    }

    private var unfinished: String {
        contenders.indices.filter { !contenders[$0].actors.isEmpty || contenders[$0].rounds > 0 }
            .map { number in
                let attempts = contenders[number].actors.map { "\(actors[$0].title) in \(actors[$0].phase)" }
                return "c\(number), which wants \(contenders[number].paths): \(attempts)"
            }.joined(separator: "; ")
    }

    // MARK: Enabled steps

    private var candidateSteps: [Step] {
        mutating get {
            var steps = steps
            if setting.hasLateWrites, random.chance(95) {
                let others = steps.filter {
                    switch $0 {
                    case .straggle, .noticeTakeover: false
                    default: true
                    }
                }
                if !others.isEmpty { steps = others }
            }
            guard setting.idlePercent > 0, random.chance(setting.idlePercent) else { return steps }
            let others = steps.filter { if case .enter = $0 { false } else { true } }
            return others.isEmpty ? steps : others
        }
    }

    var steps: [Step] {
        var steps: [Step] = []
        for (number, contender) in contenders.enumerated() {
            if contender.actors.isEmpty, contender.rounds > 0 { steps.append(.enter(number)) }
            if contender.isInBody { steps.append(.endBody(number)) }
        }
        for (number, actor) in actors.enumerated() where !actor.hasEnded {
            for index in actor.pauses.indices { steps.append(.pause(number, index)) }
        }
        let mayWrite = log.count < setting.lag
        for (number, client) in clients.enumerated() {
            if let next = client.toServer.first, mayWrite || !next.request.isWrite { steps.append(.serve(number)) }
            if servers[number].applied < log.count { steps.append(.apply(number)) }
            if !client.toClient.isEmpty { steps.append(.deliver(number)) }
            if !client.stragglers.isEmpty, mayWrite { steps.append(.straggle(number)) }
            if !client.isConnected { steps.append(.reconnect(number)) }
            if client.isCleanupScheduled { steps.append(.cleanUpKeys(number)) }
            if client.isTakenOver { steps.append(.noticeTakeover(number)) }
            if !client.leaseIsValid, client.isConnected, !client.isExpired { steps.append(.renew(number)) }
        }
        return steps
    }

    /// The faults that can occur now within the remaining budget.
    var faults: [Step] {
        var steps: [Step] = []
        let mayWrite = log.count < setting.lag
        for (number, client) in clients.enumerated() {
            if budget.breaks > 0, client.isConnected { steps.append(.cut(number)) }
            if budget.reloads > 0 { steps += reloadSteps(of: number) }
            if budget.expiries > 0, client.leaseIsValid, !client.isExpired { steps.append(.lapse(number)) }
            if !client.leaseIsValid, !client.isExpired, mayWrite { steps.append(.expire(number)) }
        }
        if budget.cancellations > 0 {
            for (number, contender) in contenders.enumerated()
            where !contender.actors.isEmpty && !contender.isInBody && !contender.isLeaving {
                steps.append(.giveUp(number))
            }
        }
        if budget.deletions > 0, mayWrite { steps += contenderNodes.map { .delete($0) } }
        if budget.deletions > 0, mayWrite, setting.groupWindow != nil { steps += witnessNodes.map { .delete($0) } }
        if budget.pathRemovals > 0, mayWrite {
            steps += paths.filter { tree.nodes[$0]?.children.isEmpty == true }.map { .reap($0) }
        }
        return steps
    }

    mutating func take(_ step: Step) {
        trace?.append("* \(step)")
        switch step {
        case .enter(let number): begin(number)
        case .endBody(let number): endBody(number)
        case .pause(let number, let index):
            let pause = actors[number].pauses.remove(at: index)
            post(number, pause.post, of: actors[number].entry)
        case .cleanUpKeys(let number): cleanUpKeys(number)
        case .serve(let number): serve(number)
        case .apply(let number): apply(number)
        case .deliver(let number): deliver(number)
        case .straggle(let number): commitDelayedWrite(number)
        case .reconnect(let number): reconnect(number)
        case .noticeTakeover(let number): noticeTakeover(number)
        case .renew(let number): clients[number].leaseIsValid = true
        case .cut(let number):
            budget.breaks -= 1
            dropConnection(number)
        case .lapse(let number):
            budget.expiries -= 1
            expireLease(number)
        case .expire(let number):
            clients[number].isExpired = true
            write(.closeSession, session: clients[number].session, origin: nil)
        case .giveUp(let number):
            budget.cancellations -= 1
            leave(number)
        case .delete(let node):
            budget.deletions -= 1
            deletedExternally.insert(node)
            write(.delete(node, version: nil), session: 0, origin: nil)
        case .reload(let number, let nodes, let fault):
            budget.reloads -= 1
            reload(number, nodes, fault)
        case .reap(let path):
            budget.pathRemovals -= 1
            write(.delete(path, version: nil), session: 0, origin: nil)
        }
        trim()
    }

    mutating func report(_ kind: Violation.Kind, _ text: @autoclosure () -> String) {
        guard violation == nil, setting.kinds.contains(kind) else { return }
        violation = Violation(kind: kind, text: text())
    }

    mutating func note(_ text: @autoclosure () -> String) {
        if trace != nil { trace?.append("  " + text()) }
    }
}
