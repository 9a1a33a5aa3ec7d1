import ZooKeeper

/// Decides when the lock calls of a session may enter their queues. It is a pure value, with no clock or I/O.
///
/// An admitted call takes a share of the ``EntryWindow`` until it holds its lock or waits for it, and room for its
/// znodes until they are deleted. This file keeps those counts. The extensions choose the order and apply the rules.
///
/// Each level of nesting leaves some room to deeper calls. A nested call uses that reserve only if it need not wait for
/// another task of the same client, which can starve a nested multi-lock while the session stays full.
struct AdmissionQueue<Waiter> {
    typealias Ticket = UInt64

    enum Verdict: Hashable { case admitted, queued, noRoom }

    /// A claim is `counted` once the session counts its znodes. Like a `queued` call, it then reserves nothing.
    enum Stage: Comparable { case queued, entering, waiting, settled, counted }

    struct Call {
        var demand: AdmissionDemand
        var stage = Stage.queued
        /// Set until the call is admitted.
        var waiter: Waiter?
        var arrival = 0
        /// Each move invalidates the call's earlier places in the lines.
        var moves = 0
        /// The lock for which the call most recently had to stay in the client.
        var awaitedLock: Int?
        var isLate = false
        var hasPassed = false
        /// The number of the session's contenders that the call found ahead of it on arrival.
        var contendersAhead = 0
        /// The time of arrival, and later that of admission.
        var since: Uptime
        /// The part of the reservation that a claim has used.
        var drawnBytes = 0

        var level: Int { min(demand.caller.depth, deepestLevel) }
        /// Only a call that is queued gets an arrival number.
        var wasQueued: Bool { arrival != 0 }
    }

    /// The session's admitted calls for one lock. `waiters` includes those that are still entering.
    struct Contenders {
        var count = 0
        var exclusive = 0
        var waiters = 0
        /// The waiters that have found the lock held.
        var blocked = 0
        /// The timeout of a call that has expired since the lock's queue became long.
        var expiredTimeout: Duration?

        /// Whether one of the calls is exclusive, or has found the lock held.
        var isKnownToBeContended: Bool { exclusive + blocked > 0 }
    }

    /// A call that lacks room. Calls up to `level` may pass it only while they hold at most `allowance` bytes.
    typealias Shortage = (place: Place, level: Int, allowance: Int)

    static var deepestLevel: Int { 7 }

    let limit: Int
    /// Set only by the simulation, which must detect that the rule is missing.
    var removedRule: Rule?
    /// Every entry lists its queue. A queue with this many of the session's waiters is therefore refilled in batches.
    var longQueueLength = 64
    var calls = SlotArray<Call>()
    var lines = Lines()
    var shortage: Shortage?
    var locks: [Int: Contenders] = [:]
    var window = EntryWindow()
    /// How long the latest entry took, up to a limit.
    var entryDuration = Duration.zero
    /// How long a task most recently waited for a thread.
    var schedulingDelay = Duration.zero
    /// One second after a call last expired in the client.
    var overloadEnd: Uptime?
    var lastNumber = 0
    var queuedCount = 0
    var reservedBytes = 0
    /// The room of the admitted calls that await their grant, which includes `enteringBytes`.
    var waitingBytes = 0
    var enteringBytes = 0
    var passedBytes = 0
    var bytesByLevel = [Int](repeating: 0, count: deepestLevel + 1)

    /// Returns whether any call may enter. Without a connection, calls stay here, where they can end without a request.
    func isOpen(_ conditions: AdmissionConditions) -> Bool { conditions.isConnected && window.hasRoom }

    /// Adds a call that can fit. Pass `mayOvertake` only if all admitted calls have already sent their requests.
    mutating func request(
        _ demand: consuming AdmissionDemand, for waiter: Waiter, mayOvertake: Bool = true,
        _ conditions: AdmissionConditions
    ) -> (ticket: Ticket, verdict: Verdict) {
        guard mayOvertake, queuedCount == 0, isOpen(conditions) else {
            return (enqueue(Call(demand: consume demand, waiter: waiter, since: conditions.now)), .queued)
        }
        var call = Call(demand: consume demand, since: conditions.now)
        guard obstacle(for: call, conditions) == nil else {
            call.waiter = waiter
            return (enqueue(call), .queued)
        }
        call.contendersAhead = contenders(aheadOf: call)
        count(&call, as: .entering, conditions)
        return (calls.insert(call), .admitted)
    }

    private mutating func enqueue(_ call: consuming Call) -> Ticket {
        lastNumber += 1
        queuedCount += 1
        call.contendersAhead = contenders(aheadOf: call)
        // The offset sorts the calls that go first ahead of all others, and keeps their own order.
        call.arrival = lastNumber + (call.demand.goesFirst ? .min : 0)
        let arrival = call.arrival
        let group = call.group
        let parent = call.parentLine
        let ticket = calls.insert(consume call)
        lines.addCandidate(Place(arrival: arrival, moves: 0, group: group, ticket: ticket), parent: parent)
        return ticket
    }

    /// Admits, rejects or requeues one queued call. Returns `nil` if no call can proceed.
    mutating func next(_ conditions: AdmissionConditions) -> (waiter: Waiter, verdict: Verdict)? {
        guard queuedCount > 0, isOpen(conditions) else { return nil }
        for place in candidates() {
            let ticket = place.ticket
            guard var call = calls[ticket], let waiter = call.waiter else { continue }
            switch obstacle(for: call, conditions) {
            case .noRoom where call.demand.waits:
                // The call's znodes would take the session too close to `maximumEphemeralBytes`. The first such call
                // becomes the `shortage`, which limits how far the later ones may pass it.
                if shortage == nil { shortage = shortage(of: call, at: place) }
                continue
            case .noRoom:
                let rejected = remove(ticket, conditions)
                return rejected.map { ($0, .noRoom) }
            case .lock(let lock):
                move(ticket, toLineOf: lock)
                return (waiter, .queued)
            case nil where isLate(call, conditions):
                // The call would probably expire before its grant, so calls with more time left go first.
                requeueAsLate(ticket)
                return (waiter, .queued)
            case nil:
                admitQueued(&call, ticket, conditions)
                return (waiter, .admitted)
            }
        }
        return nil
    }

    private mutating func requeueAsLate(_ ticket: Ticket) {
        lastNumber += 1
        calls.change(ticket) { [lastNumber] call in
            call.arrival = lastNumber
            call.isLate = true
        }
        move(ticket)
    }

    private mutating func admitQueued(_ call: inout Call, _ ticket: Ticket, _ conditions: AdmissionConditions) {
        // The calls that pass one whose znodes do not fit yet (the `shortage`) may together take only a limited number
        // of bytes, so theirs are counted.
        call.hasPassed = overtakesShortage(call)
        call.waiter = nil
        call.since = conditions.now
        if call.hasPassed { passedBytes += call.demand.bytes }

        lines.turn += 1
        count(&call, as: .entering, conditions)
        calls[ticket] = call
        dequeue(call, ticket)
    }

    /// Treats a queued call as nested at least this deeply, because a nested call now depends on it.
    mutating func deepen(_ ticket: Ticket, to depth: Int) {
        guard let call = calls[ticket], call.stage == .queued, call.demand.caller.depth < depth else { return }
        calls.change(ticket) { $0.demand.caller.depth = depth }
        move(ticket)
    }

    /// Records the progress of an admitted call. Its stage never goes back.
    mutating func advance(_ ticket: Ticket, to stage: Stage, _ conditions: AdmissionConditions) {
        guard var call = calls[ticket], call.stage != .queued, call.stage < stage else { return }
        count(&call, as: stage, conditions)
        calls.change(ticket) { $0.stage = stage }
    }

    /// Removes a call that has deleted its znodes, or one that has not been admitted, whose waiter it returns.
    mutating func remove(_ ticket: Ticket, _ conditions: AdmissionConditions) -> Waiter? {
        guard var call = calls.remove(ticket) else { return nil }
        let hasExpired = call.stage == .queued && call.demand.timeout.map { $0.end <= conditions.now } == true
        if hasExpired, conditions.isConnected { overloadEnd = conditions.now + .seconds(1) }
        if call.hasPassed { passedBytes -= call.demand.bytes }
        if call.stage == .queued { dequeue(call, ticket) } else { count(&call, as: .counted, conditions) }
        return call.waiter
    }

    /// The size of the session's ephemeral paths at which claims stop growing beyond their reservations. The rest is left
    /// to other calls.
    var shareOfClaims: Int { limit - limit / 4 }

    /// Takes room for a claim's znodes, first from its reservation, or returns room if `bytes` is negative.
    ///
    /// - Returns: The number of bytes taken from the reservation, or `nil` if there is not enough room.
    mutating func draw(_ bytes: Int, from ticket: Ticket, countedBytes: Int) -> Int? {
        guard let call = calls[ticket], call.stage == .entering else { return nil }
        let drawn = min(bytes, call.demand.bytes - call.drawnBytes)
        guard drawn == bytes || room(after: bytes - drawn, countedBytes) >= limit - shareOfClaims else { return nil }
        calls.change(ticket) { $0.drawnBytes += drawn }
        reservedBytes -= drawn
        return drawn
    }

    /// Changes the stage of a call, and every count that depends on it.
    ///
    /// An admitted call is `entering` until it holds its lock (`settled`) or has to wait for it (`waiting`). Bytes are
    /// reserved for its znodes until it is `counted`, which means that it has ended or that the session counts them.
    private mutating func count(_ call: inout Call, as stage: Stage, _ conditions: AdmissionConditions) {
        let old = call.stage
        let bytes = call.demand.bytes
        let timeout = call.demand.timeout
        /// Returns how the number of admitted calls in the stages up to `last` changes, which is by -1, 0 or 1.
        func change(upTo last: Stage) -> Int {
            let newCount = stage <= last ? 1 : 0
            let oldCount = old != .queued && old <= last ? 1 : 0
            return newCount - oldCount
        }
        let enteringChange = change(upTo: .entering)
        let waitingChange = change(upTo: .waiting)
        let admittedChange = change(upTo: .settled)
        call.stage = stage
        // The bytes that a batch claim has drawn for its znodes have left the reservation already.
        reservedBytes += admittedChange * (bytes - call.drawnBytes)
        bytesByLevel[call.level] += admittedChange * bytes
        // The window limits how many calls are entering concurrently.
        if enteringChange > 0 { window.begin(weight: call.demand.weight) }
        if enteringChange < 0 {
            window.end(weight: call.demand.weight, timeout: timeout?.length, hasBacklog: hasBacklog, conditions)
            // The duration is limited, because an outage or a large claim says little about the next entry.
            if queuedCount > 0 { entryDuration = min(conditions.now - call.since, .milliseconds(500)) }
        }
        // The remaining counts concern waiting for a lock, which a claim never does.
        guard call.demand.kind != .claim else { return }
        enteringBytes += enteringChange * bytes
        waitingBytes += waitingChange * bytes
        let isExclusive = call.demand.kind == .exclusive
        let avoidsLongQueue = call.demand.avoidsLongQueue
        let stopsWaiting = waitingChange < 0
        let expiredTimeout = timeout.flatMap { stopsWaiting && $0.end <= conditions.now ? $0.length : nil }
        let longQueueLength = longQueueLength
        /// Updates the counts of one lock, and returns whether its queue on the servers is short enough for the calls
        /// in its *line*, which are waiting for it in the client.
        func updateCounts(_ entry: inout Contenders?, hasLine: Bool) -> Bool {
            var lock = entry ?? Contenders()
            lock.count += admittedChange
            lock.waiters += waitingChange
            lock.blocked += waitingChange - enteringChange
            if isExclusive { lock.exclusive += admittedChange }
            // If calls stay in the client to keep the queue from growing, it counts as long until half of it has left.
            let isRefilledInBatches = avoidsLongQueue && hasLine
            let isLong = lock.waiters >= longQueueLength / (isRefilledInBatches ? 2 : 1)
            // A timeout that has expired in a long queue keeps similar calls out, until the queue is short and the line
            // is empty.
            if isLong {
                lock.expiredTimeout = expiredTimeout ?? lock.expiredTimeout
            } else if !hasLine {
                lock.expiredTimeout = nil
            }
            let isNeeded = lock.count > 0 || lock.expiredTimeout != nil
            entry = isNeeded ? lock : nil
            return hasLine && !isLong
        }
        call.demand.locks.forEach { lock in
            let hasLine = lines.byLock[lock] != nil
            let mayAdmitMore = updateCounts(&locks[lock], hasLine: hasLine)
            // A call that has only just been admitted frees nothing for the others.
            if mayAdmitMore, enteringChange <= 0 { wake(lock) }
        }
    }
}
