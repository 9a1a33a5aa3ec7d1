import ZooKeeper

@testable import ZooKeeperLocks

/// Simulates one server and several processes whose tasks take turns holding a lock. Each process runs the production
/// turn machine and a production queue machine for each of its znodes.
///
/// The seed determines which step runs next. Each process receives its responses in order but after arbitrary delays,
/// and sessions can expire.
struct TurnWorld {
    typealias Machine = TurnMachine<Int>

    enum Request {
        case action(node: Int, QueueMachine.Action)
        case checkQueue(node: Int)
    }

    enum Response {
        case event(node: Int, QueueMachine.Event)
        case checkQueue(node: Int, isAlone: Bool)
        case sessionEnded
    }

    enum Task: Hashable {
        case idle
        case waiting(ticket: UInt64)
        case holding(Machine.Turn)
        case leaving
    }

    struct Process {
        var machine: Machine
        var session: Int
        var contenders: [Int: QueueMachine] = [:]
        var requests: [Request] = []
        var responses: [Response] = []
        var tasks: [Task] = []
        var roundsLeft: [Int] = []
        var previous: String?
        var hasWaited: Set<Int> = []
        /// For each znode being withdrawn, the last task to leave, which waits for the withdrawal to finish.
        var leaving: [Int: Int] = [:]
        var lost: Set<Machine.Turn> = []
        var wakes: [Duration] = []
        /// Whether the lease has expired, which means that the session is about to expire too.
        var leaseHasExpired = false
        /// Whether the session has expired. Its remaining requests get no response.
        var sessionHasExpired = false
        /// The number of turns taken with the current znode, and (below) how many of them do not count towards the
        /// limit.
        var turns = 0
        /// How many of those turns came before the first one that counts towards the limit.
        var uncounted: Int?
        /// Whether the process has been notified that other contenders are in the queue.
        var knowsOfWaiters = false
        var line: [Int] = []
    }

    let maxConsecutive: Int
    var random: SplitMix
    var server = TurnServer()
    var processes: [Process] = []
    var now = Duration.zero
    var lastToken: FencingToken?
    var grants = 0
    var losses = 0
    var withdrawals = 0
    var violations: [String] = []
    private var nextSession = 0
    private var faults: Int

    init(seed: UInt64, rules: InjectedTurnBugs) {
        random = SplitMix(seed: seed)
        maxConsecutive = 1 + random.below(5)
        faults = random.below(4)
        let lingers = random.chance(50)
        for _ in 0..<(2 + random.below(2)) {
            let linger = lingers ? Duration.milliseconds(random.below(20)) : .zero
            // Start some processes close to the maximum turn number.
            let first = random.chance(10) ? UInt32.max - UInt32(random.below(5)) : 1
            var process = Process(
                machine: Machine(maxConsecutive: maxConsecutive, linger: linger, firstTurn: first, injectedBugs: rules),
                session: nextSession)
            nextSession += 1
            process.tasks = Array(repeating: .idle, count: 1 + random.below(5))
            process.roundsLeft = process.tasks.map { _ in 1 + random.below(8) }
            processes.append(process)
        }
    }

    /// - Returns: The violations found.
    mutating func run() -> [String] {
        var steps = 0
        while violations.isEmpty, step() {
            steps += 1
            if steps > 60_000 {
                report("not finished after 60,000 steps")
                break
            }
        }
        guard violations.isEmpty else { return violations }
        for (number, process) in processes.enumerated() {
            if process.roundsLeft.contains(where: { $0 > 0 }) || process.tasks.contains(where: { $0 != .idle }) {
                report("tasks of process \(number) never finish")
            }
            if process.machine.node != .none { report("process \(number) keeps its znode") }
        }
        if !server.names.isEmpty { report("left behind: \(server.names)") }
        return violations
    }

    mutating func report(_ violation: String) { violations.append(violation) }

    // MARK: Scheduling

    /// - Returns: `false` if no further step is possible.
    private mutating func step() -> Bool {
        var moves: [(inout TurnWorld) -> Void] = []
        for number in processes.indices {
            let process = processes[number]
            if !process.requests.isEmpty { moves.append { $0.serve(number) } }
            if !process.responses.isEmpty { moves.append { $0.receive(number) } }
            if process.leaseHasExpired, !process.sessionHasExpired { moves.append { $0.expire(number) } }
            for (task, state) in process.tasks.enumerated() {
                switch state {
                case .idle where process.roundsLeft[task] > 0: moves.append { $0.requestTurn(number, task) }
                case .waiting where random.chance(1): moves.append { $0.leave(number, task) }
                case .holding: moves.append { $0.end(number, task) }
                default: break
                }
            }
        }
        if faults > 0, random.chance(3), let number = random.element(of: Array(processes.indices)),
            !processes[number].leaseHasExpired
        {
            faults -= 1
            expireLease(number)
        } else if let move = random.element(of: moves) {
            move(&self)
        } else {
            let due = processes.indices.flatMap { number in processes[number].wakes.map { (number, $0) } }
            guard let (number, wake) = due.min(by: { $0.1 < $1.1 }) else { return false }
            now = max(now, wake)
            self.wake(number, wake)
        }
        now += .microseconds(random.below(2000))
        for number in processes.indices {
            while let wake = processes[number].wakes.first(where: { $0 <= now }) { self.wake(number, wake) }
        }
        checkInvariants()
        return true
    }

    private mutating func wake(_ number: Int, _ due: Duration) {
        guard let index = processes[number].wakes.firstIndex(of: due) else { return }
        processes[number].wakes.remove(at: index)
        processes[number].machine.woken(at: now)
        perform(number)
    }

    /// Expires the lease ahead of the session, so that the holder stops in time.
    private mutating func expireLease(_ number: Int) {
        processes[number].leaseHasExpired = true
        for node in processes[number].contenders.keys.sorted() { post(number, node, .leaseEnded(.leaseExpired)) }
        perform(number)
    }

    private mutating func expire(_ number: Int) {
        let fired = server.expire(processes[number].session)
        (processes[number].requests, processes[number].responses) = ([], [.sessionEnded])
        notify(fired)
        processes[number].sessionHasExpired = true
    }

    // MARK: Invariants

    private mutating func checkInvariants() {
        var holders = 0
        for (number, process) in processes.enumerated() {
            for case .holding(let turn) in process.tasks where !process.lost.contains(turn) { holders += 1 }
            if process.machine.waiters.isEmpty, case .entering = process.machine.node {
                report("process \(number) is entering the queue, but none of its tasks is waiting")
            }
            if process.machine.waiters.isEmpty, process.machine.holder == nil, process.knowsOfWaiters,
                case .held = process.machine.node
            {
                report("process \(number) keeps an unused lock although it knows that others are waiting")
            }
        }
        if holders > 1 { report("\(holders) tasks hold the lock at the same time") }
    }

    mutating func recordTurnStart(_ number: Int, _ task: Int, _ turn: Machine.Turn) {
        grants += 1
        if let lastToken, turn.token <= lastToken { report("token \(turn.token) after \(lastToken)") }
        lastToken = max(lastToken ?? turn.token, turn.token)
        if case .held(_, isLost: false) = processes[number].contenders[turn.node]?.phase {
        } else {
            report("a turn started with a lost znode")
        }
        processes[number].turns += 1
        if let uncounted = processes[number].uncounted, processes[number].turns - uncounted > maxConsecutive {
            report(
                "\(processes[number].turns - uncounted) consecutive turns while others wait, but the limit is \(maxConsecutive)"
            )
        }
        if let first = processes[number].line.first, first != task { report("task \(task) overtook task \(first)") }
        processes[number].line.removeAll { $0 == task }
        processes[number].tasks[task] = .holding(turn)
    }
}
