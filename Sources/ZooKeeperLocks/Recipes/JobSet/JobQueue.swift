/// Decides when one instance of a ``JobSet`` checks and runs each job. It is a pure value, with no clock or I/O.
///
/// A *check* finds out what a job needs, and takes no room. A job that is *ready* for an attempt waits for room in the order
/// of the due times. Each job has at most one step in progress.
struct JobQueue<ID: Hashable & Sendable>: Sendable {
    enum Step: Sendable {
        /// A check at the time that the previous one has asked for, or after an attempt.
        case timedCheck
        /// A check of a job that is new or has changed. Thousands of them must not delay the timed ones.
        case extraCheck
        case attempt
    }

    private enum Stage: Equatable {
        case idle, ready
        case awaitingCheck
        /// - Parameter isWoken: Whether the step's result may already be out of date.
        case busy(Step, isWoken: Bool)
    }

    private struct Job: Equatable {
        var stage: Stage
        /// Changes when a step begins or ends. An entry in one of the queues is stale unless it has the job's ticket.
        var ticket: Int
    }

    private struct Entry: Comparable, Sendable {
        var time: Int64
        /// Orders equal times differently on each instance, so that the instances rarely try the same lock.
        var rank: Int
        var id: ID
        var ticket: Int

        static func < (left: Entry, right: Entry) -> Bool { (left.time, left.rank) < (right.time, right.rank) }
    }

    /// The limit on the checks in progress, for each of the two kinds.
    static var maximumChecks: Int { 32 }

    private let maximumAttempts: Int
    private let seed: UInt64
    private var jobs: [ID: Job] = [:]
    private var lastTicket: Int = 0
    private var timers: LazyHeap<Entry> = LazyHeap()
    private var ready: LazyHeap<Entry> = LazyHeap()
    private var woken: TwoStackQueue<(id: ID, ticket: Int)> = TwoStackQueue()
    /// The tickets of the checks in progress, oldest first.
    private var timedChecks: [Int] = []
    private var extraChecks: [Int] = []
    private(set) var attemptCount: Int = 0
    private(set) var readyCount: Int = 0

    init(maximumAttempts: Int, seed: UInt64) {
        self.maximumAttempts = maximumAttempts
        self.seed = seed
    }

    /// The number of steps in progress.
    var busyCount: Int { timedChecks.count + extraChecks.count + attemptCount }

    func isBusy(_ id: ID) -> Bool { if case .busy = jobs[id]?.stage { true } else { false } }

    // MARK: Events

    /// Adds a job, or makes sure that a check of it begins after this call.
    mutating func wake(_ id: ID) {
        switch jobs[id]?.stage {
        case .awaitingCheck: break
        case .busy(let step, _): jobs[id]?.stage = .busy(step, isWoken: true)
        case .idle, .ready, nil:
            // The job keeps its ticket and thus its timer, which may come first.
            let ticket = jobs[id]?.ticket ?? makeTicket()
            move(id, to: .awaitingCheck, ticket: ticket)
            woken.append((id, ticket))
        }
    }

    /// Removes a job. If it has a step in progress, that must have ended.
    mutating func remove(_ id: ID) {
        move(id, to: .idle, ticket: makeTicket())
        jobs[id] = nil
    }

    /// Ends a job's step.
    mutating func finish(_ id: ID, with need: JobNeed) {
        guard case .busy(_, let isWoken) = jobs[id]?.stage else { return }
        let ticket = makeTicket()
        move(id, to: need.isReady ? .ready : .idle, ticket: ticket)
        timers.insert(entry(id, at: need.nextCheck, ticket: ticket))
        if need.isReady, let due = need.due { ready.insert(entry(id, at: due, ticket: ticket)) }
        if isWoken { wake(id) }
    }

    // MARK: Decisions

    /// Returns a step to start now, if there is one.
    mutating func nextStep(at now: Int64) -> (id: ID, step: Step)? {
        if let timer = firstTimer(), timer.time <= now { return start(.timedCheck, of: timer.id) }
        while extraChecks.count < Self.maximumChecks, let (id, ticket) = woken.popFirst() {
            if jobs[id]?.ticket == ticket { return start(.extraCheck, of: id) }
        }
        let first = ready.first { [jobs] in jobs[$0.id] == Job(stage: .ready, ticket: $0.ticket) }
        guard let first, attemptCount < maximumAttempts else { return nil }
        // A check that began before this job was ready may still find one that is due earlier.
        let oldestCheck = min(timedChecks.first ?? .max, extraChecks.first ?? .max)
        return oldestCheck > first.ticket ? start(.attempt, of: first.id) : nil
    }

    /// Returns when a step becomes possible without any event, if ever.
    mutating func nextTime() -> Int64? { firstTimer()?.time }

    // MARK: Bookkeeping

    private mutating func firstTimer() -> Entry? {
        let first = timers.first { [jobs] in jobs[$0.id]?.ticket == $0.ticket }
        return timedChecks.count < Self.maximumChecks ? first : nil
    }

    private mutating func makeTicket() -> Int {
        lastTicket += 1
        return lastTicket
    }

    private func entry(_ id: ID, at time: Int64, ticket: Int) -> Entry {
        var hasher = Hasher()
        hasher.combine(seed)
        hasher.combine(id)
        hasher.combine(time)
        return Entry(time: time, rank: hasher.finalize(), id: id, ticket: ticket)
    }

    private mutating func start(_ step: Step, of id: ID) -> (ID, Step) {
        move(id, to: .busy(step, isWoken: false), ticket: makeTicket())
        return (id, step)
    }

    private mutating func move(_ id: ID, to stage: Stage, ticket: Int) {
        if let previous = jobs.updateValue(Job(stage: stage, ticket: ticket), forKey: id) {
            switch previous.stage {
            case .idle, .awaitingCheck: break
            case .ready: readyCount -= 1
            case .busy(.timedCheck, _): timedChecks.removeAll { $0 == previous.ticket }
            case .busy(.extraCheck, _): extraChecks.removeAll { $0 == previous.ticket }
            case .busy(.attempt, _): attemptCount -= 1
            }
        }
        switch stage {
        case .idle, .awaitingCheck: break
        case .ready: readyCount += 1
        case .busy(.timedCheck, _): timedChecks.append(ticket)
        case .busy(.extraCheck, _): extraChecks.append(ticket)
        case .busy(.attempt, _): attemptCount += 1
        }
    }
}
