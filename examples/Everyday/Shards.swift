import ZooKeeper
import ZooKeeperLocks

/// Spreads `count` shards evenly over the instances that call this function, and rebalances them when an instance
/// joins, leaves or is killed. It runs until the task is cancelled or the client shuts down.
func runShards(
    _ count: Int, _ client: ZooKeeperClient, work: @escaping @Sendable (_ shard: Int, Lease) async throws -> Void
) async throws {
    var tasks: [Int: Task<Void, any Error>] = [:]

    /// Starts the given shards, and waits until all others have stopped.
    func own(_ shards: Set<Int>) async {
        for shard in shards where tasks[shard] == nil {
            tasks[shard] = Task {
                try await client.election("/shards/\(shard)").run { lease in try await work(shard, lease) }
            }
        }
        let surplus = tasks.filter { !shards.contains($0.key) }
        for task in surplus.values { task.cancel() }
        for shard in surplus.keys { _ = await tasks.removeValue(forKey: shard)?.result }
    }

    // Readers do not wait for each other, so the queue lists all instances in the order of their arrival.
    let members = try client.readWriteLock("/shards/members")
    var membership = try await members.readLock.acquire()
    var failure: (any Error)?
    do {
        for try await queue in client.queueChanges(of: members.path) {
            if let position = queue.entries.firstIndex(where: { $0.node == membership.node }) {
                await own(Set(stride(from: position, to: count, by: queue.entries.count)))
            } else {
                // This instance has lost its place, for example in an outage.
                await own([])
                await membership.release()
                membership = try await members.readLock.acquire()
            }
        }
    } catch {
        failure = error
    }
    await own([])
    await membership.release()
    if let failure { throw failure }
}
