import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// The tasks of one client, which take turns through the production ``TurnMachine``.
struct TurnProcess {
    typealias Machine = TurnMachine<Int>

    enum Event: Hashable {
        case request(task: Int)
        case leave(ticket: UInt64)
        case end(Machine.Turn)
        case wake(Duration)
    }

    var machine: Machine
    /// The number of requests that each task has yet to finish.
    var roundsLeft: [Int]
    /// The waiting tasks, in the order of their requests.
    var line: [Int] = []
    var running: [Machine.Turn: (task: Int, isLost: Bool)] = [:]
    /// The contender for each of the machine's znodes.
    var contenders: [Int: Int] = [:]
    /// The name of the most recently released znode.
    var previous: String?
    var contendedNodes: Set<Int> = []
    var lastToken: FencingToken?
    /// The turns with the current znode that count towards the limit, or `nil` while no other contender is expected.
    var countedTurns: Int?
    /// Whether the process has been notified that other contenders are in the queue.
    var knowsOfWaiters = false

    var isFinished: Bool { roundsLeft.allSatisfy { $0 == 0 } && machine.node == .none }
}

/// Models `ProcessTurns`. Each znode of a process is an ordinary contender, whose body lasts for all of its turns.
extension World {
    mutating func addProcesses() {
        for client in 0..<setting.turnClients where setting.turnTasks > 0 {
            let linger = Duration.milliseconds(random.chance(50) ? random.below(200) : 0)
            // Start some processes close to the maximum turn number.
            let first = random.chance(10) ? UInt32.max - UInt32(random.below(5)) : 1
            let machine = TurnProcess.Machine(
                maxConsecutive: 1 + random.below(5), linger: linger, firstTurn: first, injectedBugs: injectedBugs.turns)
            let rounds = (0...random.below(setting.turnTasks)).map { _ in 1 + random.below(8) }
            processes.append(TurnProcess(machine: machine, roundsLeft: rounds))
            for task in rounds.indices { schedule(.request(task: task), client, mean: setting.meanArrivalTime) }
        }
    }

    private mutating func schedule(_ event: TurnProcess.Event, _ client: Int, mean: Int64) {
        eventQueue.add(.turn(client: client, event), at: now + random.waiting(mean: mean))
    }

    // MARK: Tasks

    mutating func handle(_ event: TurnProcess.Event, inProcess client: Int) {
        let time = Duration.milliseconds(now)
        note("process \(client) <- \(event)")
        switch event {
        case .request(let task): requestTurn(task, client)
        case .leave(let ticket):
            if case .left(let task, _) = processes[client].machine.leave(ticket, at: time) { finishRound(task, client) }
        case .end(let turn):
            guard let (task, _) = processes[client].running.removeValue(forKey: turn) else { return }
            finishRound(task, client)
            processes[client].machine.ended(turn, at: time)
        case .wake(let due): if processes[client].machine.wakesAt == due { processes[client].machine.woken(at: time) }
        }
        performTurnActions(client)
    }

    private mutating func requestTurn(_ task: Int, _ client: Int) {
        let mayWait = !random.chance(setting.tryLockPercent)
        switch processes[client].machine.request(task, mayWait: mayWait) {
        case .taken(let turn): begin(turn, of: task, client)
        case .rejected: finishRound(task, client)
        case .waits(let ticket, _):
            processes[client].line.append(task)
            guard random.chance(setting.timeoutPercent) else { return }
            schedule(.leave(ticket: ticket), client, mean: setting.meanWaitTimeout)
        }
    }

    private mutating func finishRound(_ task: Int, _ client: Int) {
        processes[client].line.removeAll { $0 == task }
        processes[client].roundsLeft[task] -= 1
        guard processes[client].roundsLeft[task] > 0 else { return }
        let pause = random.chance(60) ? 0 : setting.meanArrivalTime
        schedule(.request(task: task), client, mean: pause)
    }

    private mutating func begin(_ turn: TurnProcess.Machine.Turn, of task: Int, _ client: Int) {
        processes[client].countedTurns? += 1
        let process = processes[client]
        func find(_ text: String) { checker.report("process \(client) \(text) at \(now) ms") }
        if let last = process.lastToken, turn.token <= last { find("has the token \(turn.token) after \(last)") }
        if process.countedTurns ?? 0 > process.machine.maxConsecutive { find("takes too many turns while others wait") }
        if let first = process.line.first, first != task { find("lets task \(task) overtake task \(first)") }
        checker.turns += 1
        processes[client].lastToken = turn.token
        processes[client].line.removeAll { $0 == task }
        processes[client].running[turn] = (task, isLost: false)
        schedule(.end(turn), client, mean: setting.meanHoldTime)
    }

    // MARK: The turn machine

    private mutating func performTurnActions(_ client: Int) {
        while case let actions = processes[client].machine.takeActions(), !actions.isEmpty {
            for action in actions { perform(action, inProcess: client) }
        }
    }

    private mutating func perform(_ action: TurnProcess.Machine.Action, inProcess client: Int) {
        note("process \(client) -> \(action)")
        let numbers = processes[client].contenders
        switch action {
        case .grant(let task, let turn): begin(turn, of: task, client)
        case .lose(let turn, _): processes[client].running[turn]?.isLost = true
        case .enter(let node, let onlyIfAvailable):
            let number = contenders.count
            processes[client].contenders[node] = number
            contenders.append(
                SimulatedContender(
                    number: number, client: client, onlyIfAvailable: onlyIfAvailable, policy: .exclusive,
                    rules: injectedBugs.queue))
            contenders[number].turnNode = node
            enter(number)
        case .withdraw(let node, let task):
            if let number = numbers[node] { giveUp(number) }
            finishRound(task, client)
        case .release(let node):
            guard let number = numbers[node] else { return }
            processes[client].previous = contenders[number].own?.name
            endBody(number)
        case .fail(let tasks, _): for task in tasks { finishRound(task, client) }
        case .reject(let task): finishRound(task, client)
        case .listQueue(let node): submit(.children(Self.path, watch: true), for: .turns(client, node: node), client)
        case .wake(let due): eventQueue.add(.turn(client: client, .wake(due)), at: due.milliseconds)
        }
    }

    /// Passes an action of a contender's machine on to the process that shares the contender.
    mutating func report(_ action: QueueMachine.Action, toProcess client: Int, node: Int) {
        switch action {
        case .notifyPosition(_, let view):
            let followsOwnNode = view.predecessor?.string == processes[client].previous
            if view.ahead > (followsOwnNode ? 1 : 0) { processes[client].contendedNodes.insert(node) }
        case .grant(let own):
            let hasWaited = processes[client].contendedNodes.contains(node)
            if case .entering(node, _) = processes[client].machine.node {
                processes[client].countedTurns = hasWaited ? 0 : nil
                processes[client].knowsOfWaiters = false
                // The checker compares the tokens of different znodes when they are granted.
                processes[client].lastToken = nil
            }
            processes[client].machine.granted(node, czxid: own.czxid, hasWaited: hasWaited)
        case .lose(let reason): processes[client].machine.lost(node, reason)
        case .reportExit: processes[client].machine.entryFailed(node)
        default: return
        }
        performTurnActions(client)
    }

    // MARK: Other contenders

    mutating func completeTurnListing(_ request: Client.Request, _ result: RequestResult) {
        guard case .turns(let client, let node) = request.sender, !request.isAbandoned else { return }
        switch result {
        case .success(.children(let names, _)) where QueueListing(names).contenders.count > 1:
            foundContenders(client, node: node)
        case .success: processes[client].machine.foundNoContenders(node)
        case .failure: processes[client].machine.listingFailed(node)
        }
        performTurnActions(client)
    }

    mutating func foundContenders(_ client: Int, node: Int) {
        guard case .held(node, _) = processes[client].machine.node else { return }
        // The turn in progress is the first one that counts towards the limit.
        let inProgress = processes[client].machine.holder == nil ? 0 : 1
        processes[client].countedTurns = processes[client].countedTurns ?? inProgress
        processes[client].knowsOfWaiters = true
        processes[client].machine.foundContenders(node)
        performTurnActions(client)
    }

    // MARK: Invariants

    mutating func checkProcesses() {
        for (client, process) in processes.enumerated() {
            func find(_ text: String) { checker.report("process \(client) \(text) at \(now) ms") }
            let holders = process.running.filter { !$0.value.isLost }.compactMap { process.contenders[$0.key.node] }
            if holders.count > 1 { find("runs \(holders.count) turns") }
            if holders.contains(where: { contenders[$0].isLost || !contenders[$0].isInBody }) {
                find("runs a turn without the lock")
            }
            guard process.machine.waiters.isEmpty else { continue }
            switch process.machine.node {
            case .entering: find("is entering the queue, but none of its tasks is waiting")
            case .held where process.machine.holder == nil && process.knowsOfWaiters:
                find("keeps an unused lock although it knows that others are waiting")
            case .held, .none: break
            }
        }
    }
}
