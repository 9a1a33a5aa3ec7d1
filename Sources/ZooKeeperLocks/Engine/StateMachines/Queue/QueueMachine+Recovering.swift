import ZooKeeper

/// Finding out whether there is a node, after the answer to its creation was lost.
///
/// A write that a quorum agrees to comes first, so that nothing older can still be executed. A listing follows it. A
/// node that is found there is adopted if it belongs to this session. If there is none, it is created again with the
/// same UUID.
extension QueueMachine {
    mutating func flushed(_ result: Result<Void, RequestFailure>) {
        guard case .recovering(_, let listed, let isSecondLook) = phase else { return }
        become(.recovering(passed: result, listed: listed, isSecondLook: isSecondLook))
        judgeRecovery()
    }

    mutating func judgeRecovery() {
        guard case .recovering(let passed?, let listed?, let isSecondLook) = phase else { return }
        // An error is an answer too, since a quorum has agreed to it like to any other write.
        if case .failure(let failure) = passed, failure.isTransient {
            return retryLater(.recover(isSecondLook: isSecondLook))
        }
        switch listed {
        case .success(let queue): judgeRecovery(ours(queue), queue, isSecondLook)
        case .failure(let failure) where failure.code == .noNode: judgeRecovery([], [], isSecondLook)
        case .failure(let failure) where failure.isTransient: retryLater(.recover(isSecondLook: isSecondLook))
        case .failure(let failure):
            actions.append(.leaveBehind(ContenderName.prefix(uuid: uuid), failure))
            departure = departure ?? .failed(failure, operation: "children")
            finish()
        }
    }

    private func ours(_ queue: QueueListing) -> [ContenderName] {
        queue.contenders(of: uuid).sorted { $0.precedes($1) }
    }

    private mutating func judgeRecovery(_ found: [ContenderName], _ queue: QueueListing, _ isSecondLook: Bool) {
        attempts = 0
        guard departure == nil else {
            for node in found { remove(node.string) }
            if found.isEmpty && !isSecondLook {
                become(.resting(.recover(isSecondLook: true)))
                return pause(.untilStragglersAreGone)
            }
            become(.leaving)
            return finishIfClean()
        }
        if let first = found.first {
            begin(.adopt(name: first.string, queue: queue))
        } else {
            begin(.enter)
        }
    }

    mutating func nodeRead(_ result: Result<(czxid: Int64, isOurs: Bool), RequestFailure>) {
        guard case .adopting(let name, let queue) = phase else { return }
        switch result {
        case .success((_, isOurs: false)) where !rules.adoptsNodesOfOldSessions:
            // A node of an earlier session is about to vanish, and must not be taken for the contender's own. No such
            // node should have this name in the first place.
            departure =
                departure
                ?? .failed(
                    RequestFailure(.internalInconsistency, detail: "\(name) belongs to another session"),
                    operation: "exists")
            finish()
        case .success((let czxid, _)):
            let own = Own(name: name, czxid: czxid)
            departure == nil ? decide(own, queue) : leave(own)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            retryLater(.adopt(name: name, queue: queue))
        case .failure(let failure) where failure.code == .noNode:
            departure == nil ? begin(.enter) : finish()
        case .failure(let failure):
            departure = departure ?? .failed(failure, operation: "get")
            remove(name)
            become(.leaving)
            finishIfClean()
        }
    }
}
