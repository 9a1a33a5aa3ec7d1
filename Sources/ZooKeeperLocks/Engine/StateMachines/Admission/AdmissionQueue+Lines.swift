import ZooKeeper

/// Keeps the calls that have not been admitted in order, and chooses the next one.
extension AdmissionQueue {
    /// A first-in, first-out list of tickets. A call that leaves is not removed, but skipped later.
    struct Line {
        private var keys: [UInt64] = []
        private var start = 0
        private var compactionCount = 64

        mutating func append(_ key: UInt64, in tickets: SlotArray<Ticket>) {
            if keys.count >= compactionCount {
                keys = keys[start...].filter { tickets[$0]?.waiter != nil }
                (start, compactionCount) = (0, max(64, 2 * keys.count))
            }
            keys.append(key)
        }

        /// Returns the first call that satisfies `isCurrent`, and drops the calls ahead of it.
        mutating func first(
            in tickets: SlotArray<Ticket>, where isCurrent: (Ticket) -> Bool
        ) -> (key: UInt64, ticket: Ticket)? {
            while start < keys.count {
                if let ticket = tickets[keys[start]], isCurrent(ticket) { return (keys[start], ticket) }
                start += 1
            }
            return nil
        }

        mutating func removeFirst() { start += 1 }
    }

    private static func index(_ level: Int, _ lane: Lane) -> Int { level * Lane.allCases.count + lane.rawValue }

    private var levelsInUse: Range<Int> { 0..<lines.count / Lane.allCases.count }

    mutating func enqueue(_ key: UInt64, _ ticket: Ticket) {
        while !levelsInUse.contains(ticket.level) { lines += Lane.allCases.map { _ in Line() } }
        let isLarge = ticket.level > 0 && ticket.demand.bytes > reserve(atLevel: ticket.level - 1) / 2
        let lane: Lane =
            ticket.stage == .deferred ? .resumed : !ticket.demand.waits ? .tries : isLarge ? .large : .ordinary
        lines[Self.index(ticket.level, lane)].append(key, in: tickets)
    }

    /// Admits or rejects the next call, or returns `nil` if all calls have to keep waiting.
    ///
    /// - Parameter otherBytes: The size of the session's ephemeral znodes that no ticket covers.
    mutating func next(otherBytes: Int) -> (waiter: Waiter, verdict: Verdict)? {
        let wasShortOfRoom = blockedBytes.take() != nil
        guard queuedCount > 0, window.hasRoom else { return nil }
        if prefersEarliestCall, !wasShortOfRoom, levelsInUse.count > 1,
            let (_, key, ticket) = levelsInUse.compactMap({ earliestCall(at: $0, excluding: 0) })
                .min(by: { $0.2.number < $1.2.number }),
            crowds[ticket.demand.path] == nil, fits(ticket, otherBytes: otherBytes)
        {
            return admit(key).map { ($0, .admitted) }
        }
        for level in levelsInUse.reversed() {
            // A call that lacks room blocks the later calls of its level and all calls of the outer levels.
            var isBlocked = isShortOfRoom
            var passedLanes = 0
            while let (lane, key, ticket) = earliestCall(at: level, excluding: passedLanes) {
                if lane == .tries {
                    guard fits(ticket, otherBytes: otherBytes) else { return reject(key).map { ($0, .noRoom) } }
                    return admit(key).map { ($0, .admitted) }
                }
                if deferIfCrowded(key, ticket, otherBytes: otherBytes) {
                    lines[Self.index(level, lane)].removeFirst()
                    continue
                }
                if !isBlocked, fits(ticket, otherBytes: otherBytes) { return admit(key).map { ($0, .admitted) } }
                blockedBytes = blockedBytes ?? ticket.demand.bytes
                isBlocked = isBlocked || lane != .large
                passedLanes |= 1 << lane.rawValue
            }
        }
        return nil
    }

    /// - Parameter excluded: A bit for each lane to ignore.
    private mutating func earliestCall(at level: Int, excluding excluded: Int) -> (Lane, UInt64, Ticket)? {
        var earliest: (lane: Lane, key: UInt64, ticket: Ticket)?
        for lane in Lane.allCases where excluded & 1 << lane.rawValue == 0 {
            let stage: Ticket.Stage = lane == .resumed ? .deferred : .queued
            let first = lines[Self.index(level, lane)].first(in: tickets) { $0.stage == stage && $0.level == level }
            guard let first, first.ticket.number < earliest?.ticket.number ?? .max else { continue }
            earliest = (lane, first.key, first.ticket)
        }
        return earliest
    }

    /// Returns whether a call that arrived no later than `arrival` is still in a line. Deferred calls do not count,
    /// because they are waiting for the lock itself.
    mutating func hasQueuedCall(upTo arrival: UInt64) -> Bool {
        levelsInUse.contains { earliestCall(at: $0, excluding: 0)?.2.number ?? .max <= arrival }
    }

    // MARK: Deferring calls

    /// Defers the call at the head of a line if its lock has too many waiters, or earlier calls that are deferred.
    private mutating func deferIfCrowded(_ key: UInt64, _ ticket: Ticket, otherBytes: Int) -> Bool {
        let isCrowded = isCrowded(for: ticket, otherBytes: otherBytes)
        guard isCrowded || deferredCount > 0, !ticket.demand.caller.holdsRequestedLock,
            let index = crowds.index(forKey: ticket.demand.path)
        else { return false }
        let waiters = crowds.values[index].waiters
        let first = crowds.values[index].deferred.first(in: tickets) { $0.stage == .deferred }
        if first == nil || first?.key == key {
            // A resumed call is listed again whenever its crowd changes, so it may have been deferred again since.
            if first != nil, crowds.values[index].resumesAt != nil { return true }
            guard isCrowded, waiters > 0 else { return false }
            crowds.values[index].resumesAt = waiters / 2
        }
        guard ticket.stage == .queued else { return true }
        tickets.change(key) { $0.stage = .deferred }
        crowds.values[index].deferred.append(key, in: tickets)
        deferredCount += 1
        return true
    }

    /// Resumes the first deferred call for a lock if it is due, after a waiter or a deferred call has left.
    mutating func updateCrowd(at path: NodePath) {
        guard let index = crowds.index(forKey: path) else { return }
        let waiters = crowds.values[index].waiters
        guard let first = crowds.values[index].deferred.first(in: tickets, where: { $0.stage == .deferred }) else {
            if waiters == 0 { crowds.remove(at: index) }
            return
        }
        guard waiters <= crowds.values[index].resumesAt ?? .max else { return }
        crowds.values[index].resumesAt = nil
        enqueue(first.key, first.ticket)
    }
}
