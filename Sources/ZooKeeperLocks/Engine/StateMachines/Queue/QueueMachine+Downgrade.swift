import ZooKeeper

/// Downgrades a writer to a reader.
extension QueueMachine {
    struct Replacement: Hashable, Sendable {
        var name: String
        var isInFlight: Bool
        /// Whether a heartbeat found the writer's znode missing, in which case the lease depends on the reader's znode.
        var writerIsMissing = false
    }

    var isDowngrading: Bool { replacement != nil }

    /// Replaces the writer's znode with a reader's znode that has the same sequence number, as Curator does. The reader
    /// therefore stays ahead of all waiters.
    ///
    /// Both changes happen in one transaction, so no other client ever sees the position empty. Contenders that wait
    /// for the writer list the queue again when its znode is deleted.
    mutating func downgrade() {
        guard case .held(let own, isLost: false) = phase, policy.claim == .write, replacement == nil,
            let name = ContenderName(own.name)?.downgraded
        else {
            return actions.append(.notifyDowngrade(.failure(RequestFailure(.invalidArgument))))
        }
        replacement = Replacement(name: name, isInFlight: false)
        replaceIfDue()
    }

    mutating func replaceIfDue() {
        guard let name = replacement?.name, replacement?.isInFlight == false, isConnected,
            case .held(let own, _) = phase
        else { return }
        replacement?.isInFlight = true
        send(.replace(own.name, with: name))
    }

    mutating func replaced(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard replacement?.name == name, case .held(let own, let isLost) = phase else { return }
        switch result {
        case .success:
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.code == .nodeExists:
            // An earlier attempt succeeded but its response was lost. No other contender can have this name.
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.mayBeRetried:
            replacement?.isInFlight = false
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
        case .failure(let failure):
            dropReplacement(failure)
            // The writer's znode may have been deleted, so set its watch again to find out.
            watches[own.name] = nil
            requestMissingWatches()
        }
    }

    private mutating func replaced(_ own: OwnNode, by name: String, _ isLost: Bool) {
        // A downgrade continues the same grant, so the fencing token does not change.
        let reader = OwnNode(name: name, czxid: own.czxid)
        replacement = nil
        policy.claim = .read
        watches[own.name] = nil
        transition(to: .held(reader, isLost: isLost))
        actions.append(.notifyDowngrade(.success(reader)))
        requestMissingWatches()
    }

    /// Handles a heartbeat that found a znode missing while the outcome of the downgrade is still unknown.
    mutating func nodeMissingDuringDowngrade(_ name: String, _ own: OwnNode) {
        if name == own.name {
            replacement?.writerIsMissing = true
        } else if name == replacement?.name {
            leaseEnded(.nodeDeleted)
        }
    }

    /// Returns the znode that the holder's lease depends on.
    func holdingNode(_ own: OwnNode) -> OwnNode {
        guard let replacement, replacement.writerIsMissing else { return own }
        return OwnNode(name: replacement.name, czxid: own.czxid)
    }

    /// Abandons the downgrade, if there is one, and reports the failure.
    mutating func dropReplacement(_ failure: RequestFailure) {
        guard replacement != nil else { return }
        replacement = nil
        actions.append(.notifyDowngrade(.failure(failure)))
    }
}
