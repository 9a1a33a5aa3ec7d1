import ZooKeeper

/// Predicts when the callers of an overloaded queue will be cancelled. It is a pure value, with no clock or I/O.
///
/// If deadlines cancel calls that arrive faster than the lock can be granted, FIFO order gives every grant to a call that
/// is about to be cancelled. During a prediction, the session's calls therefore wait in two attempts. The first has half of
/// the deadline as its timeout, so a grant leaves time for the body. The second starts at the back of the queue.
///
/// A prediction needs three cancellations after similar times, with no call served in between. Two of those calls must have
/// begun after the first cancellation, and found that the queue had passed its position, which excludes hang-ups. They must
/// have found different holders, which excludes one slow holder.
struct CancellationHistory: Sendable {
    /// A call that has found its queue crowded.
    struct Wait: Sendable {
        var start: Uptime
        /// A hash of the first contender in each of its queues.
        var holders: [Int] = []
        /// The sequence numbers of that contender and of the call, if it has one znode.
        var numbers: (holder: Int32, own: Int32)?
    }

    private struct Evidence {
        /// How long callers wait before they are cancelled, or a lower bound until one has been.
        var deadline: Duration
        var expiry: Uptime
        var first: (cancellation: Uptime, number: Int32)?
        var holders: [Int] = []
        var predictionEnd: Uptime?

        /// Returns whether the evidence now suffices for a prediction.
        mutating func addCancellation(of wait: Wait, at now: Uptime) -> Bool {
            first = first ?? (now, wait.numbers?.own ?? .min)
            guard let first, first.cancellation <= wait.start, first.number <= (wait.numbers?.holder ?? .max) else {
                return false
            }
            if holders.isEmpty { holders = wait.holders }
            return !wait.holders.isEmpty && Set(holders).isDisjoint(with: wait.holders)
        }

        mutating func forgetCancellations() {
            first = nil
            holders = []
        }
    }

    static let maximumCount: Int = 1024
    /// The most deadlines that a prediction lasts, and the number after which evidence is forgotten if no call waits that long.
    static let lifetime: (prediction: Int, evidence: Int) = (8, 3)

    private var locks: [Int: Evidence] = [:]
    private(set) var hasPredicted: Bool = false

    /// Records the end of a call, including its body. `lock` is the hash of the queue's path.
    ///
    /// If calls keep being cancelled after similar times, this takes that time as their *deadline*, and starts a
    /// *prediction*: a period in which calls leave a crowded queue early and rejoin it, so that the grants do not all
    /// go to calls that are about to be cancelled.
    mutating func record(_ wait: Wait, for lock: Int, isCancelled: Bool, at now: Uptime) {
        let age = now - wait.start
        // Fresh evidence ends a prediction that is still running.
        let endSoFar = locks[lock]?.predictionEnd.map { min($0, now) }
        let fresh = Evidence(deadline: age, expiry: now + age * Self.lifetime.evidence, predictionEnd: endSoFar)
        var evidence = locks[lock] ?? fresh
        // An age between 3/4 and 4/3 of the deadline confirms it. A higher one refutes it.
        let hasOutlastedDeadline = age * 3 >= evidence.deadline * 4
        if now >= evidence.expiry || hasOutlastedDeadline { evidence = fresh }
        let hasReachedDeadline = age * 4 > evidence.deadline * 3
        if hasReachedDeadline { evidence.expiry = fresh.expiry }
        // A prediction changes how calls wait, so those that began during one are no evidence.
        let beganAfterPrediction = endSoFar.map { $0 <= wait.start } ?? true
        if !isCancelled {
            // Only cancellations with no call served in between count.
            evidence.forgetCancellations()
        } else if hasReachedDeadline, beganAfterPrediction {
            let isConclusive = evidence.addCancellation(of: wait, at: now)
            if isConclusive {
                evidence = fresh
                hasPredicted = true
                evidence.predictionEnd = now + age * Self.lifetime.prediction
            }
        }
        // A full table is simply emptied, because a busy lock is soon recorded again.
        if locks.count == Self.maximumCount, locks[lock] == nil { locks = [:] }
        locks[lock] = evidence
    }

    /// Returns the timeout of a call's first attempt, or `nil` if it needs only one.
    func firstTimeout(for lock: Int, timeout: Duration?, at now: Uptime) -> Duration? {
        guard let evidence = locks[lock], let end = evidence.predictionEnd, now < min(end, evidence.expiry) else {
            return nil
        }
        let limit = timeout ?? evidence.deadline
        return limit >= evidence.deadline * 3 / 4 ? evidence.deadline / 2 : nil
    }

    /// Returns the pause before the second attempt. It keeps most calls from reaching the front just as they are cancelled,
    /// while some return soon enough to keep the lock in use.
    ///
    /// - Parameter random: A uniformly distributed number in `0..<1`.
    static func pause(after first: AdmissionDemand.Timeout, deadline: Uptime?, at now: Uptime, random: Double)
        -> Duration
    {
        let end = min(first.end + first.length, deadline ?? first.end + first.length)
        return min(max(end - now, .zero) * 0.75, .seconds(1)) * random
    }
}
