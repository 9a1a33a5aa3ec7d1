import ZooKeeper

/// Waiting behind a znode that this contender may not read, because its owner keeps it to itself.
///
/// The servers report changes to a znode only to clients that may read it. A client that watches another one's private
/// znode by `exists` is told nothing, not even that the znode is gone, and newer servers refuse to set that watch. But
/// whoever may enter the queue may also list it, and is told when the list changes. So the contender watches the list
/// instead of the node.
///
/// That wakes a waiter whenever somebody comes or goes. So only those contenders do it that have to, and only when it
/// can matter: as long as the forerunner exists and can be watched, it is not the predecessor's turn either.
extension QueueMachine {
    /// Returns whether nothing would tell the contender that its turn has come.
    private func isBlind(_ wait: Wait) -> Bool {
        guard watches[wait.predecessor.string] == .refused else { return false }
        return wait.forerunner.map { watches[$0.string] == .refused } ?? true
    }

    mutating func watchListIfBlind(_ wait: Wait) {
        guard isConnected, isBlind(wait), watches[Self.allChildren] == nil else { return }
        begin(.listAndWatch(wait.own))
    }

    /// Handles a change of the list: somebody has come or gone.
    mutating func listChanged() {
        switch phase {
        case .front(let own): begin(.list(own))
        case .waiting(let wait): watchListIfBlind(wait)
        default: break
        }
    }
}
