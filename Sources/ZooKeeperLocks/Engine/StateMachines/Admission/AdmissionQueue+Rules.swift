import ZooKeeper

/// Decides from the current counts whether a call may enter.
///
/// Nested calls cannot deadlock if each fits the share of its level. The deepest call that lacks room finds its share
/// taken by calls that are at least as deep. Their locks were not busy, so they hold them, and can be waiting only for
/// deeper calls, which have room. `Overload.md` lists the cases in which this argument does not hold.
extension AdmissionQueue {
    enum Rule: CaseIterable { case rotation, reserve, busyLocks, lockOrder, waiterLimit, passingLimit, lateCalls }

    enum Obstacle: Hashable { case room, lock(Int) }

    /// Every entry lists its queue. A queue with this many of the session's waiters is therefore refilled in batches.
    static var longQueueLength: Int { 64 }

    mutating func obstacle(for call: Call, _ ticket: Ticket, _ conditions: AdmissionConditions) -> Obstacle? {
        if call.demand.waits, !call.demand.caller.holdsRequestedLock,
            let lock = call.demand.locks.first(where: { mustAwait($0, call, ticket, conditions) })
        {
            return .lock(lock)
        }
        return hasRoom(for: call, ticket, atLevel: call.level, conditions) ? nil : .room
    }

    /// A call that would wait for a *busy* lock anyway stays in the client if other calls need what it would take.
    private mutating func mustAwait(_ id: Int, _ call: Call, _ ticket: Ticket, _ conditions: AdmissionConditions)
        -> Bool
    {
        let lock = locks[id] ?? Contenders()
        let isBusy = call.demand.kind == .exclusive ? lock.count > 0 : lock.exclusive + lock.waiters > 0
        let isBehind = heads(awaiting: id).contains { $0.arrival < call.arrival && (isBusy || $0.group == call.group) }
        if isBehind, removedRule != .lockOrder { return true }
        guard isBusy, removedRule != .busyLocks else { return false }
        // The holder may need the reserve.
        if call.level > 0, !hasRoom(for: call, ticket, atLevel: 0, conditions) { return true }
        // A multi-lock waits for only one of its queues to shorten, because they may never all be short at once.
        guard lock.waiters > 0, id == call.awaitedLock ?? id, removedRule != .waiterLimit else { return false }
        // A waiter sets up to three watches. Holders can do without theirs, so 1/16 is always left to waiters.
        let lacksWatches =
            conditions.watchedBytes + 3 * enteringBytes >= Session.watchBudget / 100 * 85
            && 3 * waitingBytes >= Session.watchBudget / 16
        return lacksWatches || waitingBytes >= limit / 2 || passes(call, ticket, atLevel: call.level)
            || lock.waiters >= Self.longQueueLength && isLikelyToExpire(call, awaiting: id)
    }

    /// Returns the room that calls at this level leave free for more deeply nested ones.
    func reserve(atLevel level: Int) -> Int {
        level == Self.deepestLevel || removedRule == .reserve ? 0 : (limit / 16) >> level
    }

    private func exceedsShare(_ call: Call) -> Bool {
        call.demand.bytes > (call.level == 0 ? limit : reserve(atLevel: call.level - 1)) - reserve(atLevel: call.level)
    }

    /// - Parameter ignored: The size of admitted calls that are treated as absent.
    private func fits(_ call: Call, atLevel level: Int, ignoring ignored: Int = 0, _ counted: Int) -> Bool {
        let free = limit - counted - reservedBytes + ignored - call.demand.bytes
        if free >= reserve(atLevel: level) { return true }
        // One call at a time may exceed the share of its level, which may be too small for it.
        let batches = call.demand.kind == .claim && level == 0 ? counted : 0
        return free >= 0 && bytesByLevel[level...].reduce(batches, +) <= ignored
    }

    private func hasRoom(for call: Call, _ ticket: Ticket, atLevel level: Int, _ conditions: AdmissionConditions)
        -> Bool
    {
        let counted = conditions.countedBytes
        guard let shortage, let first = calls[shortage.ticket] else { return fits(call, atLevel: level, counted) }
        let awaitsPassers = fits(first, atLevel: first.level, ignoring: shortage.passedBytes, counted)
        if ticket == shortage.ticket, level == 0, call.level == 0, exceedsShare(call) {
            // It would otherwise need an empty session, which one long-lived passer would prevent.
            return awaitsPassers && counted + reservedBytes + call.demand.bytes <= limit
        }
        let mayPass = !awaitsPassers && shortage.passedBytes + call.demand.bytes <= limit / 16
        return fits(call, atLevel: level, counted) && (mayPass || !passes(call, ticket, atLevel: level))
    }

    /// Returns whether the call competes with one that lacks room. Deeper calls do not, since they let holders finish.
    func passes(_ call: Call, _ ticket: Ticket, atLevel level: Int) -> Bool {
        guard let shortage, shortage.ticket != ticket, let first = calls[shortage.ticket] else { return false }
        return call.demand.waits && level <= (exceedsShare(first) ? 0 : first.level) && removedRule != .passingLimit
    }

    /// Returns whether the call would probably expire before its grant. It then goes to the back of the queue, once.
    func isLate(_ call: Call, _ conditions: AdmissionConditions) -> Bool {
        guard let timeout = call.demand.timeout, !call.isLate, removedRule != .lateCalls else { return false }
        let remaining = timeout.end - conditions.now
        return remaining < entryDuration * 2 && remaining * 2 < timeout.length
            || remaining * 4 < timeout.length && call.awaitedLock.map { isLikelyToExpire(call, awaiting: $0) } == true
    }

    private func isLikelyToExpire(_ call: Call, awaiting lock: Int) -> Bool {
        guard let timeout = call.demand.timeout, let expired = locks[lock]?.expiredTimeout else { return false }
        return timeout.length < expired * 2
    }
}
