import ZooKeeper

/// Decides from the current counts whether a call may enter.
///
/// Nested calls cannot deadlock if each fits half the share of its level. The deepest call that lacks room finds its share
/// taken by calls that are at least as deep. Their locks were not busy, so they hold them, and can be waiting only for
/// deeper calls, which have room. `Overload.md` lists the cases in which this argument does not hold.
extension AdmissionQueue {
    enum Rule: CaseIterable { case rotation, reserve, busyLocks, lockOrder, waiterLimit, passingLimit, lateCalls }

    enum Obstacle: Hashable { case noRoom, lock(Int) }

    mutating func obstacle(for call: Call, _ conditions: AdmissionConditions) -> Obstacle? {
        let hasRoom = hasRoom(for: call, conditions)
        // A shortage is examined after every release, which must not visit all locks of a large call.
        if hasRoom || shortage == nil, call.demand.waits, !call.demand.caller.holdsRequestedLock,
            let lock = call.demand.locks.first(where: { mustAwait($0, call, conditions) })
        {
            return .lock(lock)
        }
        return hasRoom ? nil : .noRoom
    }

    /// A call that would wait for a *busy* lock anyway stays in the client if other calls need what it would take.
    private mutating func mustAwait(_ id: Int, _ call: Call, _ conditions: AdmissionConditions) -> Bool {
        let lock = locks[id] ?? Contenders()
        let isBusy = call.demand.kind == .exclusive ? lock.count > 0 : lock.exclusive + lock.waiters > 0
        for head in heads(awaiting: id) where head.arrival < call.arrival && removedRule != .lockOrder {
            let isWriter = calls[head.ticket]?.demand.kind == .exclusive
            if isBusy || head.group == call.group || (isWriter && lock.count > 0) { return true }
        }
        guard isBusy, removedRule != .busyLocks else { return false }
        // The holder may need the reserve.
        if call.level > 0, room(after: call.demand.bytes, conditions.countedBytes) < reserve(atLevel: 0) { return true }
        // A multi-lock waits for only one of its queues to shorten, because they may never all be short at once.
        guard lock.waiters > 0, id == (call.awaitedLock ?? id), removedRule != .waiterLimit else { return false }
        // A waiter sets up to three watches. Holders can do without theirs, so 1/16 is always left to waiters.
        let lacksWatches =
            conditions.watchedBytes + 3 * enteringBytes >= Session.watchBudget / 100 * 85
            && 3 * waitingBytes >= Session.watchBudget / 16
        if lacksWatches || call.demand.sharesResult || waitingBytes >= limit / 2 || overtakesShortage(call) {
            return true
        }
        if call.demand.avoidsLongQueue, lock.waiters >= longQueueLength, lock.exclusive + lock.blocked > 0 {
            return true
        }
        // Eight waiters keep a lock in use. More would only lengthen every listing, and then expire in the queue.
        return lock.waiters >= 8 && call.demand.timeout.map { $0.length < (lock.expiredTimeout ?? .zero) * 2 } == true
    }

    /// Returns the room that calls at this level leave free for more deeply nested ones.
    func reserve(atLevel level: Int) -> Int {
        level == Self.deepestLevel || removedRule == .reserve ? 0 : (limit / 16) >> level
    }

    func room(after bytes: Int, _ countedBytes: Int) -> Int { limit - countedBytes - reservedBytes - bytes }

    /// Calls that pass a shortage may hold a quarter of the reserve. Other outer calls ignore them, and so never wait
    /// for a call that has passed them.
    private func hasRoom(for call: Call, _ conditions: AdmissionConditions) -> Bool {
        let free = room(after: call.demand.bytes, conditions.countedBytes)
        // Outer calls also get that much if nested calls fill the session, as those of a leader can.
        let outerBytes = bytesByLevel[0] + conditions.countedBytes + call.demand.bytes
        if call.level == 0, outerBytes <= limit / 64, free >= limit / 64, bytesByLevel[1] > 0 { return true }
        if overtakesShortage(call), passedBytes + call.demand.bytes > (shortage?.allowance ?? 0) { return false }
        let ignored = call.level == 0 && !overtakesShortage(call) ? passedBytes : 0
        if free + ignored >= reserve(atLevel: call.level) { return free >= 0 }
        // One call at a time may exceed the share of its level, which may be too small for it.
        let batches = call.demand.kind == .claim && call.level == 0 ? conditions.countedBytes : 0
        return free >= 0 && bytesByLevel[call.level...].reduce(batches, +) <= ignored
    }

    /// A nested call that fits its share will get room soon, so only deeper calls may pass it.
    func shortage(of call: Call, at place: Place) -> Shortage {
        let level = call.demand.bytes <= reserve(atLevel: call.level) ? call.level : 0
        return (place, level, level > 0 ? 0 : min(limit / 64, limit - call.demand.bytes - call.demand.caller.heldBytes))
    }

    func overtakesShortage(_ call: Call) -> Bool {
        guard let shortage, removedRule != .passingLimit else { return false }
        return call.demand.waits && call.level <= shortage.level && call.arrival != shortage.place.arrival
    }

    /// Returns whether the call would probably expire before its grant. It then goes to the back of the queue, once.
    func isLate(_ call: Call, _ conditions: AdmissionConditions) -> Bool {
        guard let timeout = call.demand.timeout, !call.isLate, removedRule != .lateCalls else { return false }
        let remaining = timeout.end - conditions.now
        let needed = entryDuration + schedulingDelay
        // Under overload, delays vary too much to predict, and there are enough calls with more time left.
        if let overloadEnd, conditions.now < overloadEnd, remaining * 4 < timeout.length { return true }
        return remaining + remaining < timeout.length && remaining < needed + needed
    }
}
