import ZooKeeper

/// Decides from the current counts whether a call may enter.
///
/// Nested calls cannot deadlock if each fits half the share of its level. The deepest call that lacks room finds its share
/// taken by calls that are at least as deep. Their locks were not busy, so they hold them, and can be waiting only for
/// deeper calls, which have room. `Overload.md` lists the cases in which this argument does not hold.
extension AdmissionQueue {
    enum Rule: CaseIterable { case rotation, reserve, busyLocks, lockOrder, waiterLimit, passingLimit, lateCalls }

    enum Obstacle: Hashable { case noRoom, lock(Int) }

    /// Returns what keeps the call in the client, or `nil` if it may enter. A call lacks *room* if its znodes would
    /// take the session too close to `maximumEphemeralBytes`.
    mutating func obstacle(for call: Call, _ conditions: AdmissionConditions) -> Obstacle? {
        let fits = hasRoom(for: call, conditions)
        // A queued call that lacks room, the `shortage`, is examined after every release, which must not visit all
        // locks of a large call.
        let examinesLocks = fits || shortage == nil
        // If the caller holds a share of the lock, only the servers' queue can show whether it would deadlock.
        if examinesLocks, call.demand.waits, !call.demand.caller.holdsRequestedLock,
            let lock = call.demand.locks.first(where: { mustAwait($0, call, conditions) })
        {
            return .lock(lock)
        }
        return fits ? nil : .noRoom
    }

    /// Returns whether the call must stay in the client for the lock `id`. A call that would wait for a *busy* lock
    /// anyway stays if other calls need what it would take.
    private mutating func mustAwait(_ id: Int, _ call: Call, _ conditions: AdmissionConditions) -> Bool {
        let lock = locks[id] ?? Contenders()
        let isBusy = call.demand.kind == .exclusive ? lock.count > 0 : lock.exclusive + lock.waiters > 0
        // Keep the order of the calls that await this lock in the client. A call passes one only if the lock is not
        // busy for it, it belongs to another group (by size and level of nesting), and it would not prolong the wait of
        // a writer.
        for head in heads(awaiting: id) where head.arrival < call.arrival && removedRule != .lockOrder {
            let isWriter = calls[head.ticket]?.demand.kind == .exclusive
            if isBusy || head.group == call.group || (isWriter && lock.count > 0) { return true }
        }
        guard isBusy, removedRule != .busyLocks else { return false }
        // Part of `maximumEphemeralBytes` is a reserve for nested calls. Such a call must not take it only to wait,
        // because the lock's holder may need it.
        if call.level > 0, room(after: call.demand.bytes, conditions.countedBytes) < reserve(atLevel: 0) { return true }
        // A multi-lock waits for only one of its queues to shorten, because they may never all be short at once.
        guard lock.waiters > 0, id == (call.awaitedLock ?? id), removedRule != .waiterLimit else { return false }
        return hasEnoughWaiters(lock, for: call, conditions)
    }

    /// Returns whether `call` should not join the waiters that the session already has in the queue of a busy lock.
    private func hasEnoughWaiters(_ lock: Contenders, for call: Call, _ conditions: AdmissionConditions) -> Bool {
        if lacksWatchesForWaiters(conditions) { return true }
        // Such a call usually ends with another holder's result, so one waiter in the queue is enough.
        if call.demand.sharesResult { return true }
        // A waiter's znodes count towards `maximumEphemeralBytes`. Leave those bytes to other calls if waiters take
        // many already, or if this call would pass a queued one whose znodes do not fit (the `shortage`).
        let waitersTakeHalfOfLimit = waitingBytes >= limit / 2
        if waitersTakeHalfOfLimit || overtakesShortage(call) { return true }
        // Every entry lists its queue, so a call can choose to stay out of a long one that is known to be contended.
        // Such calls are normally woken when fewer than half of `longQueueLength` waiters remain, and so refill it in
        // batches.
        if call.demand.avoidsLongQueue, lock.waiters >= longQueueLength, lock.isKnownToBeContended { return true }
        // Eight waiters keep a lock in use. More would only lengthen every listing, and then expire in the queue,
        // unless they have at least twice the timeout of the call that has expired there.
        guard lock.waiters >= 8, let timeout = call.demand.timeout else { return false }
        return timeout.length < (lock.expiredTimeout ?? .zero) * 2
    }

    /// Returns whether the watches would take 85% of their budget once the entering calls have set theirs, and the
    /// waiters may already use 1/16 of it. Holders can do without their watches, so that share is always left to
    /// waiters.
    private func lacksWatchesForWaiters(_ conditions: AdmissionConditions) -> Bool {
        let maximumWatchesPerWaiter = 3
        return conditions.watchedBytes + maximumWatchesPerWaiter * enteringBytes >= Session.watchBudget / 100 * 85
            && maximumWatchesPerWaiter * waitingBytes >= Session.watchBudget / 16
    }

    /// Returns the room that calls at this level leave free for more deeply nested ones.
    func reserve(atLevel level: Int) -> Int {
        level == Self.deepestLevel || removedRule == .reserve ? 0 : (limit / 16) >> level
    }

    func room(after bytes: Int, _ countedBytes: Int) -> Int { limit - countedBytes - reservedBytes - bytes }

    /// Returns whether the call's znodes fit into `maximumEphemeralBytes`. Each level of nesting normally leaves a
    /// *reserve* free for the deeper ones, so that holders can still acquire further locks.
    private func hasRoom(for call: Call, _ conditions: AdmissionConditions) -> Bool {
        let free = room(after: call.demand.bytes, conditions.countedBytes)
        let isOuter = call.level == 0

        // Outer calls get a quarter of the reserve even if nested calls fill the session, as those of a leader can.
        let outerBytes = bytesByLevel[0] + conditions.countedBytes + call.demand.bytes
        if isOuter, outerBytes <= quarterOfReserve, free >= quarterOfReserve, bytesByLevel[1] > 0 { return true }

        // The `shortage` is a queued call that does not fit yet. The calls that pass it share its allowance, which is
        // at most a quarter of the reserve. Other outer calls ignore their bytes, and so never wait for a call that has
        // passed them.
        let isPassing = overtakesShortage(call)
        if isPassing, passedBytes + call.demand.bytes > (shortage?.allowance ?? 0) { return false }
        let ignoredBytes = isOuter && !isPassing ? passedBytes : 0
        let leavesReserve = free + ignoredBytes >= reserve(atLevel: call.level)
        if leavesReserve { return free >= 0 }

        // One call at a time may exceed the share of its level, which may be too small for it. For an outer claim, the
        // znodes of earlier batches count as other calls, although they no longer have a reservation.
        let batchBytes = call.demand.kind == .claim && isOuter ? conditions.countedBytes : 0
        guard free >= 0 else { return false }
        let otherBytesAtThisLevelOrDeeper = bytesByLevel[call.level...].reduce(batchBytes, +)
        return otherBytesAtThisLevelOrDeeper <= ignoredBytes
    }

    /// A quarter of the room that outer calls leave free for nested ones.
    private var quarterOfReserve: Int { limit / 64 }

    /// A nested call that fits its share will get room soon, so only deeper calls may pass it.
    func shortage(of call: Call, at place: Place) -> Shortage {
        let level = call.demand.bytes <= reserve(atLevel: call.level) ? call.level : 0
        let allowance = level > 0 ? 0 : min(quarterOfReserve, limit - call.demand.bytes - call.demand.caller.heldBytes)
        return (place, level, allowance)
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
