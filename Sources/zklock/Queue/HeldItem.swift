import ZooKeeper
import ZooKeeperLocks

/// Recognizes a held item of a batch claim. It has no queue, and would otherwise appear to be a free lock.
enum HeldItem {
    /// Describes the item that the last component of an empty queue's path stands for, if it is held.
    static func description(at queue: QueueSnapshot, _ client: ZooKeeperClient) async -> String? {
        guard queue.entries.isEmpty, let batch = queue.path.parent else { return nil }
        let name = KeyedLock.key(of: queue.path) ?? String(queue.path.name)
        var item: BatchClaim.Entry?
        try? await StoredClaims(item: name, at: batch, client: client).read { _, entry in
            item = entry
            return false
        }
        guard let item, item.isHeld, let owner = item.owner else { return nil }
        return
            "'\(name)' is not a lock, but an item of the batch claim \(batch), held with token \(item.fencingToken) by \(owner)"
    }

    /// Throws if the path stands for a held item, which only its worker can release.
    static func reject(at queue: QueueSnapshot, _ client: ZooKeeperClient) async throws {
        guard let text = await description(at: queue, client) else { return }
        throw ZklockError("\(text); an item cannot be revoked or broken, so stop that worker instead")
    }
}
