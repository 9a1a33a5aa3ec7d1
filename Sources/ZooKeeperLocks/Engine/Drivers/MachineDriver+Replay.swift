import ZooKeeper
import _ZooKeeperMutex

/// Predicts the sequence numbers that a ``ReplayProtection`` needs. A grouped entry makes no use of this extension.
extension MachineDriver {
    /// Records that the contender has just created a queue's path, so that its next entry expects to be the first.
    func expectNewPath(ofQueue queue: Int) {
        withCore { core in
            core.newQueues.insert(queue)
            core.isNumberZeroTaken = false
        }
    }

    /// Returns the protection for each queue, or an empty array if the entry has none.
    func takeProtections(for access: QueueAccess.Entry, isPinned: Bool = false, _ entry: Entry) -> [ReplayProtection] {
        guard case .direct(let createsPathAhead) = access else { return [] }
        let (newQueues, isZeroTaken, isDenied) = withCore {
            ($0.newQueues, $0.isNumberZeroTaken, $0.isPlaceholderDenied)
        }
        let isKey = configuration.keyedParent != nil
        guard !isDenied, isKey || isPinned || createsPathAhead || !newQueues.isEmpty else { return [] }
        return (0..<queueCount).map { queue in
            if !isPinned, !isZeroTaken, newQueues.contains(queue) { return .asFirstChild }
            let mayBeNew = createsPathAhead || queueCount > 1 && newQueues.contains(queue)
            // A pin has used up one number.
            var numbers: [Int32] = isPinned ? [1] : mayBeNew ? [0] : []
            if isKey, let next = entry.services.keys.table.withLock({ $0.takeNextNumber(of: path(ofQueue: queue)) }) {
                numbers.append(isPinned ? next + 1 : next)
            }
            return numbers.isEmpty ? .none : .ifNextNumber(isIn: numbers)
        }
    }

    /// Passes the result of a prediction to the session's ``KeyTable``.
    func record(_ outcome: QueueWrite.Outcome, of protection: ReplayProtection, in queue: Int, _ entry: Entry) {
        guard protection != .none, configuration.keyedParent != nil, let number = outcome.sequenceNumbers?.lowerBound
        else { return }
        let prediction = protection.correctPrediction(for: number)
        let next = prediction.map { $0 + Int32(protection.placeholderCount) + 1 }
        entry.services.keys.table.withLock {
            $0.recordEntry(into: path(ofQueue: queue), foundNewPath: prediction == 0, nextNumber: next)
        }
    }

    /// Prepares the next entry if a placeholder has caused this failure, and returns the failure to pass to the machine.
    func recordPlaceholderFailure(_ failure: RequestFailure) -> RequestFailure {
        if failure == .wrongPrediction { withCore { $0.isNumberZeroTaken = true } }
        guard failure == .deniedPlaceholder else { return failure }
        withCore { $0.isPlaceholderDenied = true }
        return .wrongPrediction
    }
}
