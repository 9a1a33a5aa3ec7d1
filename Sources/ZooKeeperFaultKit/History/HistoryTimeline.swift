import ZooKeeper
import ZooKeeperLocks

/// A history sorted by time and reduced to waits, holds and the periods in which each lease reported being valid.
struct HistoryTimeline {
    typealias Instant = ContinuousClock.Instant
    typealias Contender = LockHistory.Contender

    /// A period in which a lease reported being valid.
    struct ValidityPeriod {
        var contender: Contender
        var start: Instant
        /// The end of the period, or `nil` if no end was recorded.
        var end: Instant?
    }

    struct Hold {
        var contender: Contender
        var token: FencingToken
        var start: Instant
        /// The lease deadlines and the times at which they were reported. Each deadline replaces the previous one.
        var deadlines: [(notifiedAt: Instant, until: Instant?)]
        var wasCancelled = false
        /// When the body was cancelled, the body finished or the lease ended, whichever came first.
        var stopped: Instant?
        /// When the hold ended, because the body finished, the lease was released or lost, or the process was killed.
        var endedAt: Instant?
        var bodyEnded: Instant?
        /// When the deletion of the contender's znode was observed at the leader.
        var deleted: Instant?

        /// The periods in which the lease reported being valid, in order.
        var validityPeriods: [ValidityPeriod] {
            var claims: [ValidityPeriod] = []
            for (notifiedAt, until) in deadlines {
                if let endedAt, notifiedAt >= endedAt { break }
                let end = [until, endedAt].compactMap { $0 }.min()
                if let last = claims.last, last.end.map({ notifiedAt <= $0 }) ?? true {
                    claims[claims.count - 1].end = end
                } else {
                    claims.append(ValidityPeriod(contender: contender, start: notifiedAt, end: end))
                }
            }
            return claims.filter { claim in claim.end.map { $0 > claim.start } ?? true }
        }

        /// Returns the first lease deadline, no later than `end`, that passed before the lease was renewed or the
        /// holder was stopped.
        func missedDeadline(upTo end: Instant) -> Instant? {
            for (index, deadline) in deadlines.enumerated() {
                guard let until = deadline.until, until <= end else { continue }
                let next = index + 1 < deadlines.count ? deadlines[index + 1].notifiedAt : nil
                if let next, next <= until { continue }
                if let stopped, stopped <= until { return nil }
                return until
            }
            return nil
        }
    }

    struct Wait {
        var contender: Contender
        var start: Instant
        /// When the contender was notified of the outcome, or `nil` if it never was.
        var end: Instant?
    }

    /// A queue entry, as reported to its contender.
    struct Entry {
        var node: NodePath
        var czxid: Int64
        var notifiedAt: Instant
    }

    struct Position {
        var contender: Contender
        var czxid: Int64
        /// When the contender left the queue or was granted the lock, or `nil` if neither happened.
        var left: Instant?

        func waits(at instant: Instant) -> Bool { left.map { $0 > instant } ?? true }

        func leaves(before other: Position) -> Bool {
            guard let left else { return false }
            return other.left.map { left < $0 } ?? true
        }
    }

    /// The holds, sorted by start time.
    private(set) var holds: [Hold] = []
    /// The waits, sorted by start time.
    private(set) var waits: [Wait] = []
    private(set) var writes: [(token: FencingToken, isAccepted: Bool)] = []
    /// The last instant of the history, or the current instant if the history is empty.
    private(set) var end: Instant
    private var entries: [Contender: [Entry]] = [:]
    private var created: Set<NodePath> = []
    private var deleted: [NodePath: Instant] = [:]
    private var holdIndex: [Contender: Int] = [:]
    private var waitIndex: [Contender: Int] = [:]
    private var crashed: Set<Contender> = []

    init(_ history: LockHistory) {
        // Events at the same instant stay in the order in which they were recorded.
        let events = history.events.enumerated()
            .sorted { ($0.element.instant, $0.offset) < ($1.element.instant, $1.offset) }.map(\.element)
        end = events.last?.instant ?? .now
        for event in events { add(event.kind, at: event.instant) }
        for index in holds.indices {
            guard let node = entries[holds[index].contender]?.last?.node else { continue }
            holds[index].deleted = deleted[node]
        }
    }

    private mutating func add(_ kind: LockHistory.Kind, at instant: Instant) {
        switch kind {
        case .asked(let contender):
            startWait(contender, instant)
        case .entered(let contender, let node, let czxid):
            startWait(contender, instant)
            // A contender that lists the queue again reports the same entry a second time. Ignore the duplicate.
            guard entries[contender]?.last?.czxid != czxid else { break }
            entries[contender, default: []].append(Entry(node: node, czxid: czxid, notifiedAt: instant))
        case .granted(let contender, let token, let validUntil):
            startWait(contender, instant)
            endWait(contender, instant)
            holdIndex[contender] = holds.count
            holds.append(Hold(contender: contender, token: token, start: instant, deadlines: [(instant, validUntil)]))
        case .renewed(let contender, let validUntil):
            change(contender) { $0.deadlines.append((instant, validUntil)) }
        case .cancelled(let contender):
            change(contender) {
                $0.wasCancelled = true
                $0.stopped = $0.stopped ?? instant
            }
        case .bodyEnded(let contender):
            change(contender) { $0.bodyEnded = $0.bodyEnded ?? instant }
            endHold(contender, instant)
        case .released(let contender), .lost(let contender):
            endHold(contender, instant)
        case .gaveUp(let contender):
            startWait(contender, instant)
            endWait(contender, instant)
        case .crashed(let contender):
            crashed.insert(contender)
            endWait(contender, instant)
            endHold(contender, instant)
        case .nodeCreated(let node):
            created.insert(node)
        case .nodeDeleted(let node):
            deleted[node] = deleted[node] ?? instant
        case .write(let token, let isAccepted):
            writes.append((token, isAccepted))
        }
    }

    private mutating func startWait(_ contender: Contender, _ instant: Instant) {
        guard waitIndex[contender] == nil else { return }
        waitIndex[contender] = waits.count
        waits.append(Wait(contender: contender, start: instant))
    }

    private mutating func endWait(_ contender: Contender, _ instant: Instant) {
        guard let index = waitIndex[contender] else { return }
        waits[index].end = waits[index].end ?? instant
    }

    private mutating func change(_ contender: Contender, _ change: (inout Hold) -> Void) {
        guard let index = holdIndex[contender] else { return }
        change(&holds[index])
    }

    private mutating func endHold(_ contender: Contender, _ instant: Instant) {
        change(contender) {
            $0.stopped = $0.stopped ?? instant
            $0.endedAt = $0.endedAt ?? instant
        }
    }

    /// All validity periods, sorted by start time.
    var validityPeriods: [ValidityPeriod] { holds.flatMap(\.validityPeriods).sorted { $0.start < $1.start } }

    /// The longest period in which a contender was waiting while no lease reported being valid.
    var longestGap: Duration {
        var changes: [(instant: Instant, waiting: Int, holding: Int)] = []
        for wait in waits { changes += [(wait.start, 1, 0), (wait.end ?? end, -1, 0)] }
        for claim in validityPeriods { changes += [(claim.start, 0, 1), (claim.end ?? end, 0, -1)] }
        changes.sort { $0.instant < $1.instant }
        var waiting = 0
        var holding = 0
        var longest = Duration.zero
        var start: Instant?
        for (index, change) in changes.enumerated() {
            waiting += change.waiting
            holding += change.holding
            // Apply all changes at the same instant before evaluating the state.
            if index + 1 < changes.count, changes[index + 1].instant == change.instant { continue }
            if waiting > 0, holding == 0 {
                start = start ?? change.instant
            } else if let gap = start {
                longest = max(longest, change.instant - gap)
                start = nil
            }
        }
        return longest
    }

    /// Returns the queue positions whose end is known or that lasted until the end of the history, sorted by `czxid`.
    func positions(lag: Duration) -> [Position] {
        entries.flatMap { contender, entries -> [Position] in
            let granted = holdIndex[contender].map { holds[$0].start }
            let hasEnded = crashed.contains(contender) || waitIndex[contender].flatMap { waits[$0].end } != nil
            return entries.enumerated().compactMap { index, entry -> Position? in
                let isLast = index == entries.count - 1
                let seen = deleted[entry.node].map { $0 - lag }
                // A contender that rejoins the queue has lost its previous position by that time.
                let lostAt = isLast ? seen : seen.map { min($0, entries[index + 1].notifiedAt) }
                // A contender that was granted the lock waited until the grant. Its znode's later deletion is
                // irrelevant.
                if isLast, let granted { return Position(contender: contender, czxid: entry.czxid, left: granted) }
                // Omit the position, because the time at which it was lost was not observed.
                if lostAt == nil, !isLast || hasEnded { return nil }
                return Position(contender: contender, czxid: entry.czxid, left: lostAt)
            }
        }.sorted { $0.czxid < $1.czxid }
    }

    /// The znodes that were observed at the leader and never deleted, even though their contenders are neither waiting
    /// for nor holding the lock.
    var orphans: [NodePath] {
        var used: Set<NodePath> = []
        for (contender, entries) in entries where isActive(contender) {
            if let node = entries.last?.node { used.insert(node) }
        }
        return created.filter { deleted[$0] == nil && !used.contains($0) }.sorted { $0.string < $1.string }
    }

    private func isActive(_ contender: Contender) -> Bool {
        if let index = holdIndex[contender] { return holds[index].endedAt == nil }
        return waitIndex[contender].map { waits[$0].end == nil } ?? false
    }
}
