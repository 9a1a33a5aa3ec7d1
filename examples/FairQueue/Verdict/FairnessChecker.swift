import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks

/// Checks a run for FIFO order and mutual exclusion, using only the observed znodes, tokens and times.
enum FairnessChecker {
    struct Verdict: Equatable, Sendable {
        /// The number of acquisitions made while an earlier contender (one with a smaller token) was still waiting.
        var fifoViolations = 0
        /// The number of pairs of holds that overlap in time.
        var overlaps = 0
        /// Whether every acquisition has a larger token than all earlier ones.
        var tokensRising = true
    }

    /// - Parameter events: The events, in any order.
    static func verdict(on events: [Event]) -> Verdict {
        var checker = HistoryChecker()
        checker.rules = [.fifo, .overlap, .tokenOrder]
        let broken = checker.verdict(on: history(of: events)).violations.map(\.rule)
        return Verdict(
            fifoViolations: broken.count { $0 == .fifo }, overlaps: broken.count { $0 == .overlap },
            tokensRising: !broken.contains(.tokenOrder))
    }

    /// Converts the events to a history in which each of a worker's places in the queue is a separate contender.
    private static func history(of events: [Event]) -> LockHistory {
        var history = LockHistory()
        var waiting: [Int: LockHistory.Contender] = [:]
        var holding: [Int: LockHistory.Contender] = [:]
        var grantTimes: [LockHistory.Contender: ContinuousClock.Instant] = [:]
        for event in events.sorted(by: { $0.instant < $1.instant }) {
            func add(_ kind: LockHistory.Kind) { history.add(kind, at: event.instant) }
            guard let place = event.place else {
                if let contender = waiting.removeValue(forKey: event.worker) { add(.gaveUp(contender)) }
                if let contender = holding.removeValue(forKey: event.worker) { add(.released(contender)) }
                continue
            }
            let contender = LockHistory.Contender("\(event.worker) \(place.token) \(place.node)")
            let entered = LockHistory.Kind.entered(contender, node: NodePath(unchecked: place.node), czxid: place.token)
            switch event.kind {
            case .queued:
                // A worker that queues again lost its previous place when its session expired.
                let previous = waiting.updateValue(contender, forKey: event.worker)
                if let previous, previous != contender { add(.gaveUp(previous)) }
                add(entered)
            case .acquired:
                waiting[event.worker] = nil
                holding[event.worker] = contender
                grantTimes[contender] = event.instant
                add(entered)
                add(.granted(contender, token: FencingToken(rawValue: place.token), validUntil: nil))
            default:
                // The checker ignores a hold that has no length, although it may lie inside another hold.
                let hasLength = grantTimes[contender] != event.instant
                history.add(.released(contender), at: event.instant + (hasLength ? .zero : .nanoseconds(1)))
            }
        }
        return history
    }
}
