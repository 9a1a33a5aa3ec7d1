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
        let events = events.sorted { $0.instant < $1.instant }
        let holds = holds(in: events)
        return Verdict(
            fifoViolations: fifoViolations(of: holds, among: contenders(in: events)),
            overlaps: overlaps(of: holds),
            tokensRising: zip(holds, holds.dropFirst()).allSatisfy { $0.place.token < $1.place.token }
        )
    }

    // MARK: Holds

    struct Hold: Equatable {
        var worker: Int
        var place: Place
        var start: ContinuousClock.Instant
        /// When the hold ended, or `nil` if no end was observed.
        var end: ContinuousClock.Instant?
    }

    /// Returns all holds, ordered by start time.
    private static func holds(in events: [Event]) -> [Hold] {
        var holds: [Hold] = []
        /// The indices of the holds that have not ended. A correct run has at most one.
        var open: [Int] = []
        for event in events {
            func end(where matches: (Hold) -> Bool) {
                for index in open where matches(holds[index]) { holds[index].end = event.instant }
                open.removeAll { holds[$0].end != nil }
            }
            switch event.kind {
            case .queued:
                break
            case .acquired(let place, _):
                open.append(holds.count)
                holds.append(Hold(worker: event.worker, place: place, start: event.instant))
            case .released(let place, _), .lost(let place, _), .cancelled(let place, _), .crashed(let place, _, _):
                end { $0.worker == event.worker && $0.place == place }
            case .failed:
                end { $0.worker == event.worker }
            }
        }
        return holds
    }

    private static func overlaps(of holds: [Hold]) -> Int {
        var count = 0
        var open: [Hold] = []
        for hold in holds {
            // A hold that ends at the instant when the next one begins does not overlap it.
            open.removeAll { $0.end.map { $0 <= hold.start } ?? false }
            count += open.count
            open.append(hold)
        }
        return count
    }

    // MARK: Order

    private struct Contender {
        var worker: Int
        var token: Int64
        /// When the contender stopped waiting, or `nil` if that was never observed.
        var left: ContinuousClock.Instant?
    }

    private static func contenders(in events: [Event]) -> [Contender] {
        var contenders: [Place: Contender] = [:]
        /// The place of each waiting worker.
        var waiting: [Int: Place] = [:]
        for event in events {
            switch event.kind {
            case .queued(let place, _):
                // A worker that queues again lost its previous place when its session expired. The time of the expiry
                // is unknown, so that place cannot count as overtaken.
                if let previous = waiting[event.worker] { contenders[previous] = nil }
                waiting[event.worker] = place
                contenders[place] = Contender(worker: event.worker, token: place.token)
            case .acquired(let place, _):
                waiting[event.worker] = nil
                if contenders[place]?.left == nil {
                    contenders[place] = Contender(worker: event.worker, token: place.token, left: event.instant)
                }
            case .failed:
                if let place = waiting.removeValue(forKey: event.worker) { contenders[place] = nil }
            case .released, .lost, .cancelled, .crashed:
                break
            }
        }
        return contenders.values.sorted { $0.token < $1.token }
    }

    private static func fifoViolations(of holds: [Hold], among contenders: [Contender]) -> Int {
        var count = 0
        var contenders = contenders[...]
        /// When the last contender with a smaller token stopped waiting.
        var lastLeft: ContinuousClock.Instant?
        var earlierIsStillWaiting = false
        for hold in holds.sorted(by: { $0.place.token < $1.place.token }) {
            while let next = contenders.first, next.token < hold.place.token {
                contenders = contenders.dropFirst()
                if let left = next.left { lastLeft = max(lastLeft ?? left, left) } else { earlierIsStillWaiting = true }
            }
            if earlierIsStillWaiting || lastLeft.map({ $0 > hold.start }) == true { count += 1 }
        }
        return count
    }
}
