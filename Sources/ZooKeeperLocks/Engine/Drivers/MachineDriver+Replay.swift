import ZooKeeper
import _ZooKeeperMutex

/// Connects the contender's ``NumberPrediction`` with its session's ``KeyTable``.
extension MachineDriver {
    func expectNewPath(ofQueue queue: Int) { withCore { $0.prediction.expectNewPath(ofQueue: queue) } }

    func takeProtections(for access: QueueAccess.Entry, isPinned: Bool = false, _ entry: Entry) -> [ReplayProtection] {
        guard case .direct = access else { return [] }
        return withCore { $0.prediction }.protections(
            for: access, queueCount: queueCount, areKeys: configuration.keyedParent != nil, isPinned: isPinned
        ) { queue in
            entry.services.keys.table.withLock { $0.takeNextNumber(of: path(ofQueue: queue)) }
        }
    }

    func record(_ outcome: QueueWrite.Outcome, of protection: ReplayProtection, in queue: Int, _ entry: Entry) {
        guard protection != .none, configuration.keyedParent != nil else { return }
        entry.services.keys.table.withLock { $0.record(outcome, of: protection, in: path(ofQueue: queue)) }
    }

    func recordPlaceholderFailure(_ failure: RequestFailure) -> RequestFailure {
        withCore { $0.prediction.record(failure) }
    }
}
