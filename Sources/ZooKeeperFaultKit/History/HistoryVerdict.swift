public import ZooKeeper
public import ZooKeeperLocks

/// The result of checking a history: the rule violations, and the safety margins of cancelled holders.
public struct HistoryVerdict: Hashable, Sendable {
    public typealias Contender = LockHistory.Contender

    /// The rules that a correct lock must satisfy.
    public enum Rule: String, CaseIterable, Hashable, Sendable {
        /// Each grant has a larger fencing token than all grants before it.
        case tokenOrder
        /// No contender is granted the lock while one with a smaller `czxid` is waiting.
        case fifo
        /// The leases that report being valid at any one instant hold at most the available permits (one, for an
        /// exclusive lock).
        case overlap
        /// Every acquire finishes within the time limit.
        case stuckWaiter
        /// No znode is left behind after its contender has finished.
        case orphanNode
        /// The protected resource rejects a token that is smaller than one it has already seen.
        case staleWrite
        /// The protected resource accepts a token that is at least as large as every token it has seen.
        case freshWrite
        /// A holder's body is cancelled before its lease expires.
        case lateCancellation
        /// No lease reports being valid after the leader has deleted its znode.
        case heldAfterDeletion
    }

    public enum Violation: Hashable, Sendable {
        case tokenOrder(Contender, token: FencingToken, after: FencingToken)
        case fifo(Contender, overtaking: Contender)
        case overlap(Contender, Contender, for: Duration)
        /// `since` is when the contender requested the lock or, if that was not recorded, the time of its first event.
        case stuckWaiter(Contender, since: ContinuousClock.Instant)
        case orphanNode(NodePath)
        case staleWrite(token: FencingToken, after: FencingToken)
        case freshWrite(token: FencingToken)
        /// `by` is how long after the deadline the body was stopped, or `nil` if it never was.
        case lateCancellation(Contender, by: Duration?)
        case heldAfterDeletion(Contender, for: Duration)

        public var rule: Rule {
            switch self {
            case .tokenOrder: .tokenOrder
            case .fifo: .fifo
            case .overlap: .overlap
            case .stuckWaiter: .stuckWaiter
            case .orphanNode: .orphanNode
            case .staleWrite: .staleWrite
            case .freshWrite: .freshWrite
            case .lateCancellation: .lateCancellation
            case .heldAfterDeletion: .heldAfterDeletion
            }
        }
    }

    /// The time between the end of a cancelled holder's body and the moment when the lock became available to others.
    public struct Margin: Hashable, Sendable {
        public var contender: Contender
        /// The time from the end of the body to the deletion of the znode at the leader. It is negative if the body
        /// finished after the deletion.
        public var duration: Duration

        public init(_ contender: Contender, _ duration: Duration) {
            self.contender = contender
            self.duration = duration
        }
    }

    /// The violations, grouped in rule order and sorted by time within each rule.
    public internal(set) var violations: [Violation] = []
    /// The margins of cancelled holders, in grant order. A holder is included only if both the end of its body and the
    /// deletion of its znode were recorded.
    public internal(set) var margins: [Margin] = []
    /// The number of grants.
    public internal(set) var grants = 0
    /// The longest period in which a contender was waiting while no lease reported being valid, as happens after a
    /// holder crashes. It is zero if there was no such period.
    public internal(set) var longestGap = Duration.zero

    public var isClean: Bool { violations.isEmpty }

    public var smallestMargin: Duration? { margins.map(\.duration).min() }

    /// The median margin. For an even number of margins, this is the smaller of the two middle values.
    public var medianMargin: Duration? {
        let sorted = margins.map(\.duration).sorted()
        return sorted.isEmpty ? nil : sorted[(sorted.count - 1) / 2]
    }
}

extension HistoryVerdict: CustomStringConvertible {
    public var description: String {
        var lines = ["\(grants) grants, \(isClean ? "no violation" : "violations: \(violations.count)")"]
        lines += violations.map { "  \($0)" }
        if let smallestMargin, let medianMargin {
            lines.append(
                "\(margins.count) cancellations, from the end of the body to the deletion of the znode: "
                    + "at least \(smallestMargin.inMilliseconds), median \(medianMargin.inMilliseconds)")
        }
        return lines.joined(separator: "\n")
    }
}

extension HistoryVerdict.Violation: CustomStringConvertible {
    public var description: String {
        switch self {
        case .tokenOrder(let contender, let token, let before):
            "\(contender) was granted the lock with token \(token), after token \(before)"
        case .fifo(let contender, let other): "\(contender) was granted the lock while \(other) waited ahead of it"
        case .overlap(let one, let other, let time):
            "\(one) and \(other) both claimed to hold the lock, for \(time.inMilliseconds)"
        case .stuckWaiter(let contender, _): "\(contender) did not finish acquiring the lock in time"
        case .orphanNode(let node): "\(node) was left behind"
        case .staleWrite(let token, let newest): "a write with token \(token) was accepted after one with \(newest)"
        case .freshWrite(let token): "a write with token \(token) was rejected, although no larger token had been seen"
        case .lateCancellation(let contender, let time):
            "\(contender) was not stopped before its lease expired"
                + (time.map { " (stopped \($0.inMilliseconds) late)" } ?? "")
        case .heldAfterDeletion(let contender, let time):
            "\(contender) claimed to hold the lock until \(time.inMilliseconds) after its znode was deleted"
        }
    }
}

extension Duration {
    fileprivate var inMilliseconds: String {
        let (seconds, attoseconds) = components
        return "\(seconds * 1000 + attoseconds / 1_000_000_000_000_000) ms"
    }
}
