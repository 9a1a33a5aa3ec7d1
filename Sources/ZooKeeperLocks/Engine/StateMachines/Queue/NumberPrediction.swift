import ZooKeeper

/// Chooses the ``ReplayProtection`` of one contender's entries, by predicting the sequence numbers of its queues. It is a
/// pure value, with no clock or I/O. A grouped entry makes no use of it.
struct NumberPrediction: Sendable {
    /// The queues whose paths the contender has created.
    private var newQueues: Set<Int> = []
    /// Whether another contender has entered one of the `newQueues` first.
    private var isNumberZeroTaken: Bool = false
    private var isPlaceholderDenied: Bool = false

    /// Records that the contender has just created a queue's path, so that its next entry expects to be the first.
    mutating func expectNewPath(ofQueue queue: Int) {
        newQueues.insert(queue)
        isNumberZeroTaken = false
    }

    /// Returns the protection for each queue, or an empty array if the entry has none.
    ///
    /// A server's faulty log replay can hide a znode whose path was recently recreated. An entry prevents that by first
    /// creating and deleting a *placeholder* with the znode's name, so it must predict the sequence number.
    ///
    /// - Parameters:
    ///   - isPinned: Whether the contender has given each path a *pin*, a child that keeps it from being deleted.
    ///   - takeNextNumber: Calls ``KeyTable/takeNextNumber(of:)`` for a queue, if the queues are those of keys.
    func protections(
        for access: QueueAccess.Entry, queueCount: Int, areKeys: Bool, isPinned: Bool = false,
        takeNextNumber: (_ queue: Int) -> Int32?
    ) -> [ReplayProtection] {
        // Only a direct entry has a transaction of its own for the placeholder. With `createsPathAhead`, a request that
        // creates the path precedes that transaction.
        guard case .direct(let createsPathAhead) = access, !isPlaceholderDenied else { return [] }
        // Only the numbers of keys and of paths that may be new can be predicted.
        guard areKeys || isPinned || createsPathAhead || !newQueues.isEmpty else { return [] }
        return (0..<queueCount).map { queue in
            // The contender has just created this path, and no other child is known to have preceded its znode.
            if !isPinned, !isNumberZeroTaken, newQueues.contains(queue) { return .asFirstChild }
            // Otherwise list the numbers that the znode is likely to get. A wrong guess only loses the protection.
            // If another contender has entered one of several new queues first, the others may still be unused.
            let mayBeNew = createsPathAhead || (queueCount > 1 && newQueues.contains(queue))
            var numbers: [Int32] = []
            if isPinned {
                // A pin has used up one number.
                numbers = [1]
            } else if mayBeNew {
                numbers = [0]
            }
            if areKeys, let next = takeNextNumber(queue) { numbers.append(isPinned ? next + 1 : next) }
            return numbers.isEmpty ? .none : .ifNextNumber(isIn: numbers)
        }
    }

    /// Prepares the next entry if a placeholder has caused this failure, and returns the failure to pass to the machine.
    mutating func record(_ failure: RequestFailure) -> RequestFailure {
        if failure == .wrongPrediction { isNumberZeroTaken = true }
        guard failure == .deniedPlaceholder else { return failure }
        isPlaceholderDenied = true
        return .wrongPrediction
    }
}

extension KeyTable {
    /// Records whether the entry of a key has predicted its number.
    mutating func record(_ outcome: QueueWrite.Outcome, of protection: ReplayProtection, in path: NodePath) {
        guard protection != .none, let number = outcome.sequenceNumbers?.lowerBound else { return }
        let prediction = protection.correctPrediction(for: number)
        let next = prediction.map { $0 + Int32(protection.placeholderCount) + 1 }
        recordEntry(into: path, foundNewPath: prediction == 0, nextNumber: next)
    }
}
