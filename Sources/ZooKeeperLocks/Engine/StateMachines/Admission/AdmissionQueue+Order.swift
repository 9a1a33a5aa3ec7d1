import ZooKeeper

/// Keeps the queued calls in lines, so that choosing the next one examines only a few of them.
extension AdmissionQueue {
    struct Place: Comparable, Sendable {
        var arrival, moves, group: Int
        var ticket: Ticket

        var level: Int { group % levelCount }

        static func < (lhs: Place, rhs: Place) -> Bool { lhs.arrival < rhs.arrival }
    }

    static var levelCount: Int { deepestLevel + 1 }

    /// A queued call is either in a line of the lock that it awaits, or in the lines of both its group and its parent.
    struct Lines {
        var byGroup: [Int: LazyHeap<Place>] = [:]
        /// Keyed by the hash of the parent path and the level. `rotation` has the same keys.
        var byParent: [Int: LazyHeap<Place>] = [:]
        var rotation: ArraySlice<Int> = []
        /// Keyed by lock and then by group.
        var byLock: [Int: [Int: LazyHeap<Place>]] = [:]
        /// The number of admissions.
        var turn = 0 { didSet { if turn % 16 == 0, let parent = rotation.popFirst() { rotation.append(parent) } } }

        mutating func addCandidate(_ place: Place, parent: Int?) {
            byGroup[place.group, default: .init()].insert(place)
            guard let parent else { return }
            let parentCount = byParent.count
            byParent[parent, default: .init()].insert(place)
            if byParent.count > parentCount { rotation.append(parent) }
        }
    }

    /// Whether calls are waiting only for the window.
    var hasBacklog: Bool { !lines.byGroup.isEmpty && shortage == nil }

    /// Returns the queued calls to consider for admission, in order. The oldest and the most deeply nested go first in
    /// turns, and every 16th turn rotates among the parents of the locks' paths.
    mutating func candidates() -> [Place] {
        var heads = Self.heads(of: &lines.byGroup, calls)
        let isTurnOfDeepest = lines.turn % 2 == 1
        if isTurnOfDeepest {
            heads.sort { (-$0.level, $0.arrival) < (-$1.level, $1.arrival) }
        } else {
            heads.sort { $0.arrival < $1.arrival }
        }
        let isTurnOfRotation = lines.turn % 16 == 15
        if isTurnOfRotation, removedRule != .rotation, let head = headOfRotation() { heads.insert(head, at: 0) }
        // The `shortage` is a call whose znodes would have taken the session too close to `maximumEphemeralBytes`. It
        // gets the first chance to use any bytes that have become free.
        if let shortage { heads.insert(shortage.place, at: 0) }
        return heads
    }

    /// Returns the first call of the parent path that is next in the rotation, and drops the empty lines before it.
    private mutating func headOfRotation() -> Place? {
        while let parent = lines.rotation.first {
            let head = lines.byParent[parent]?.first(isCurrent: { [calls] in Self.isCurrent($0, calls) })
            if let head { return head }
            lines.rotation.removeFirst()
            lines.byParent[parent] = nil
        }
        return nil
    }

    /// Puts a queued call in the *line* of the calls that wait in the client for `lock`, or else among the
    /// *candidates*, from which the next call to admit is chosen.
    ///
    /// - Parameter wakesNext: Whether the next call in the line that this one leaves becomes a candidate. Waking a call
    ///   passes `false`, or it would wake the whole line.
    mutating func move(_ ticket: Ticket, toLineOf lock: Int? = nil, wakesNext: Bool = true) {
        guard let call = calls[ticket] else { return }
        // Counting the move invalidates the earlier places of the call, so they need not be removed from their lines.
        calls.change(ticket) {
            $0.moves += 1
            // A candidate remembers its previous line, so that it can wake the next call there when it is dequeued.
            $0.awaitedLock = lock ?? $0.awaitedLock
        }
        let place = Place(arrival: call.arrival, moves: call.moves + 1, group: call.group, ticket: ticket)
        if let lock {
            lines.byLock[lock, default: [:]][call.group, default: .init()].insert(place)
        } else {
            // A late call was sent to the back because it would probably expire. The candidates of different parent
            // paths normally take turns, which would let it pass older calls again.
            lines.addCandidate(place, parent: call.isLate ? nil : call.parentLine)
        }
        // The record that this call lacks room for its znodes refers to its previous place, which is no longer valid.
        if shortage?.place.ticket == ticket { shortage = nil }
        // The call has left the line of its previous lock, so the next call in that line may be able to proceed.
        if wakesNext, let previous = call.awaitedLock, previous != lock { wake(previous) }
    }

    /// Records that a call is no longer queued.
    mutating func dequeue(_ call: Call, _ ticket: Ticket) {
        queuedCount -= 1
        if shortage?.place.ticket == ticket { shortage = nil }
        if queuedCount == 0 { lines = Lines() } else if let lock = call.awaitedLock { wake(lock) }
    }

    /// Makes the first calls that await a lock candidates again. Each one that proceeds wakes the next.
    mutating func wake(_ lock: Int) {
        for head in heads(awaiting: lock) { move(head.ticket, wakesNext: false) }
    }

    /// Wakes the calls of all locks, and drops empty lines. The driver calls this periodically.
    ///
    /// - Returns: The arrival of the oldest call that was waiting for room or for the window.
    mutating func refresh() -> Uptime? {
        let heads = Self.heads(of: &lines.byGroup, calls).compactMap { calls[$0.ticket] }
        // Thousands of shards or jobs start together, which is no overload that an application could limit.
        let oldest = heads.filter { !$0.demand.goesFirst || shortage != nil }.map(\.since).min()
        _ = Self.heads(of: &lines.byParent, calls)
        lines.rotation = lines.rotation.filter { lines.byParent[$0] != nil }[...]
        locks = locks.filter { $0.value.count > 0 || lines.byLock[$0.key] != nil }
        for lock in lines.byLock.keys.sorted() { wake(lock) }
        return oldest
    }

    mutating func heads(awaiting lock: Int) -> [Place] {
        guard let index = lines.byLock.index(forKey: lock) else { return [] }
        let heads = Self.heads(of: &lines.byLock.values[index], calls)
        if heads.isEmpty { lines.byLock.remove(at: index) }
        return heads.sorted()
    }

    /// Returns the first call of each line, and removes the empty lines.
    private static func heads(of lines: inout [Int: LazyHeap<Place>], _ calls: SlotArray<Call>) -> [Place] {
        Array(lines.keys).compactMap { key in
            let head = lines[key]?.first { isCurrent($0, calls) }
            if head == nil { lines[key] = nil }
            return head
        }
    }

    private static func isCurrent(_ place: Place, _ calls: SlotArray<Call>) -> Bool {
        calls[place.ticket].map { $0.stage == .queued && $0.moves == place.moves } ?? false
    }
}

extension AdmissionQueue.Call {
    /// Calls of one level and of similar size form a group, so that one without room hides none that would easily fit.
    var group: Int { (demand.waits ? demand.bytes.leadingZeroBitCount : 0) * AdmissionQueue.levelCount + level }

    var parentLine: Int { (demand.parentHash ?? (demand.path.parent ?? .root).hashValue) &+ level }
}
