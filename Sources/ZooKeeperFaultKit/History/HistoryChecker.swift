import ZooKeeperLocks

/// Checks a lock's history for violations, using only the recorded events.
///
/// ```swift
/// let verdict = HistoryChecker().verdict(on: recorder.history)
/// if !verdict.isClean { print(verdict) }
/// ```
public struct HistoryChecker: Hashable, Sendable {
    public typealias Rule = HistoryVerdict.Rule
    typealias Violation = HistoryVerdict.Violation

    /// The rules to check. Omit any that the test violates on purpose. For example, if a znode is deleted manually, its
    /// holder considers the lease valid until it is notified of the deletion.
    public var rules = Set(Rule.allCases)
    /// The total number of permits. The leases that report being valid at any one instant must not hold more than this.
    ///
    /// The default of 1 describes an exclusive lock. For a semaphore, use its permit count. For a read-write lock, use
    /// a number larger than the number of readers, and have each writer take all of the permits. Holders that share a
    /// lock are notified of their grants in arbitrary order, so omit the `tokenOrder` and `fifo` rules for shared
    /// locks.
    public var permits = 1
    /// The maximum time that an acquire may take, or `nil` if it only has to finish before the history ends.
    public var patience: Duration?
    /// The maximum delay between an event at the leader and its observation. A contender that stopped waiting is
    /// treated as having left the queue this long before the deletion of its znode was observed.
    public var observationLag = Duration.milliseconds(50)

    public init() {}

    /// Checks a history against the rules.
    ///
    /// - Parameter history: The history to check. Its events may be in any order.
    public func verdict(on history: LockHistory) -> HistoryVerdict {
        let run = HistoryTimeline(history)
        var verdict = HistoryVerdict()
        verdict.grants = run.holds.count
        for rule in Rule.allCases where rules.contains(rule) { verdict.violations += violations(of: rule, in: run) }
        verdict.margins = run.holds.compactMap { hold in
            guard hold.wasCancelled, let ended = hold.bodyEnded, let deleted = hold.deleted else { return nil }
            return .init(hold.contender, deleted - ended)
        }
        verdict.longestGap = run.longestGap
        return verdict
    }

    private func violations(of rule: Rule, in run: HistoryTimeline) -> [Violation] {
        switch rule {
        case .tokenOrder: tokenOrder(run)
        case .fifo: fifo(run)
        case .overlap: overlaps(run)
        case .stuckWaiter: stuckWaiters(run)
        case .orphanNode: run.orphans.map { .orphanNode($0) }
        case .staleWrite, .freshWrite: writes(run).filter { $0.rule == rule }
        case .lateCancellation: run.holds.compactMap { lateCancellation($0, in: run) }
        case .heldAfterDeletion: run.holds.compactMap { heldAfterDeletion($0, in: run) }
        }
    }

    private func tokenOrder(_ run: HistoryTimeline) -> [Violation] {
        var violations: [Violation] = []
        var largest: FencingToken?
        for hold in run.holds {
            if let largest, hold.token <= largest {
                violations.append(.tokenOrder(hold.contender, token: hold.token, after: largest))
            }
            largest = max(largest ?? hold.token, hold.token)
        }
        return violations
    }

    private func fifo(_ run: HistoryTimeline) -> [Violation] {
        var violations: [(start: ContinuousClock.Instant, violation: Violation)] = []
        var places = run.positions(lag: observationLag)[...]
        /// Among the queue entries whose `czxid` is smaller than the hold's token, the one that left the queue last.
        var last: HistoryTimeline.Position?
        for hold in run.holds.sorted(by: { $0.token < $1.token }) {
            while let next = places.first, next.czxid < hold.token.rawValue {
                places = places.dropFirst()
                if last.map({ $0.leaves(before: next) }) ?? true { last = next }
            }
            guard let last, last.contender != hold.contender, last.waits(at: hold.start) else { continue }
            violations.append((hold.start, .fifo(hold.contender, overtaking: last.contender)))
        }
        return violations.sorted { $0.start < $1.start }.map(\.violation)
    }

    private func overlaps(_ run: HistoryTimeline) -> [Violation] {
        var violations: [Violation] = []
        var open: [HistoryTimeline.ValidityPeriod] = []
        for claim in run.validityPeriods {
            // A validity period that ends at exactly the instant when the next one begins does not overlap it.
            open.removeAll { $0.end.map { $0 <= claim.start } ?? false }
            let taken = open.reduce(0) { $0 + ($1.contender == claim.contender ? 0 : $1.contender.permits) }
            let exceedsPermits = taken + claim.contender.permits > permits
            for other in open where exceedsPermits && other.contender != claim.contender {
                let end = [other.end, claim.end].compactMap { $0 }.min() ?? run.end
                violations.append(.overlap(other.contender, claim.contender, for: max(.zero, end - claim.start)))
            }
            open.append(claim)
        }
        return violations
    }

    private func stuckWaiters(_ run: HistoryTimeline) -> [Violation] {
        run.waits.compactMap { wait in
            if let end = wait.end, patience.map({ end - wait.start <= $0 }) ?? true { return nil }
            // The wait is still in progress and may yet finish within the limit.
            if wait.end == nil, let patience, run.end - wait.start <= patience { return nil }
            return .stuckWaiter(wait.contender, since: wait.start)
        }
    }

    private func writes(_ run: HistoryTimeline) -> [Violation] {
        var violations: [Violation] = []
        var newest: FencingToken?
        for (token, isAccepted) in run.writes {
            if let newest, token < newest {
                if isAccepted { violations.append(.staleWrite(token: token, after: newest)) }
            } else if !isAccepted {
                violations.append(.freshWrite(token: token))
            }
            newest = max(newest ?? token, token)
        }
        return violations
    }

    private func lateCancellation(_ hold: HistoryTimeline.Hold, in run: HistoryTimeline) -> Violation? {
        guard let deadline = hold.missedDeadline(upTo: run.end) else { return nil }
        return .lateCancellation(hold.contender, by: hold.stopped.map { $0 - deadline })
    }

    private func heldAfterDeletion(_ hold: HistoryTimeline.Hold, in run: HistoryTimeline) -> Violation? {
        guard let deleted = hold.deleted, let last = hold.validityPeriods.last else { return nil }
        let end = last.end ?? run.end
        return end > deleted ? .heldAfterDeletion(hold.contender, for: end - deleted) : nil
    }
}
