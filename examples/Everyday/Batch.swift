import ZooKeeper
import ZooKeeperLocks

/// Imports up to 50 of `rows`, and skips those that other workers hold.
///
/// `work` must first check in the database that its row is still unfinished, because another worker may just have
/// released it. If `work` throws, the rest of the batch is left for a later call.
func importBatch(
    of rows: [String], _ client: ZooKeeperClient, by work: (String, FencingToken) async throws -> Void
) async throws {
    let claims = try client.batchClaim("/jobs/rows", options: .init(maximumHold: .seconds(300), metricsName: "rows"))
    // Shuffling keeps the workers from competing for the same rows.
    try await claims.withBatch(of: rows.shuffled(), upTo: 50) { batch in
        for item in batch.items {
            try batch.checkHeld(item.id)
            try await work(item.id, item.fencingToken)
            await batch.release(item.id)
        }
    }
}
