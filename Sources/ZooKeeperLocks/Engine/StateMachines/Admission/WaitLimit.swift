/// Decides whether a client accepts one more waiting call. It is a pure value, with no clock or I/O.
///
/// A lock gets another place only while it has fewer than remain free, like a queue under the dynamic threshold of a
/// shared-memory switch. One hot lock therefore takes half of the places, and *n* of them leave 1/(*n* + 1) free.
struct WaitLimit {
    enum Rule: CaseIterable { case exemption, lockShare }

    enum Verdict: Hashable {
        /// The call takes a place, which it must return with ``WaitLimit/leave(_:)``.
        case accepted
        case exempt
        case clientIsFull
        case lockIsFull(Int)
    }

    private(set) var freePlaces: Int
    /// The number of waiting calls, keyed by the hash of a lock's path.
    private(set) var callsByLock: [Int: Int] = [:]
    /// Set only by the simulation, which must detect that the rule is missing.
    var removedRule: Rule?

    /// Gives a call one of the client's limited places for waiting calls, unless it is exempt or must be rejected.
    ///
    /// A nested call is exempt, because rejecting it would waste the work of its holder. Exempt calls take no place, so
    /// the many calls of one job cannot shut out a service's requests.
    mutating func enter(_ locks: InlineBag<Int>, depth: Int, isLongRunning: Bool) -> Verdict {
        if depth > 0 || isLongRunning, removedRule != .exemption { return .exempt }
        guard freePlaces > 0 else { return .clientIsFull }
        // A lock gets another place only while it has fewer than remain free, which leaves places for other locks.
        if removedRule != .lockShare, let lock = locks.first(where: { callsByLock[$0, default: 0] >= freePlaces }) {
            return .lockIsFull(lock)
        }
        freePlaces -= 1
        locks.forEach { callsByLock[$0, default: 0] += 1 }
        return .accepted
    }

    mutating func leave(_ locks: InlineBag<Int>) {
        freePlaces += 1
        locks.forEach { if let count = callsByLock.removeValue(forKey: $0), count > 1 { callsByLock[$0] = count - 1 } }
    }
}
