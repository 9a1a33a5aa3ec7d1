import ZooKeeper
import ZooKeeperLocks

/// Gives each tenant one batch of its rows, unless `limit` workers are already busy with that tenant.
///
/// - Parameters:
///   - unfinishedRows: Returns IDs that are unique among all tenants.
///   - process: Handles a batch. It must check each row again, fence its write, and catch each row's errors.
/// - Returns: Whether any row was claimed. If none was, pause before the next call.
func importBatches(
    of tenants: [String], limit: Int, _ client: ZooKeeperClient,
    unfinishedRows: (_ tenant: String) async throws -> [String],
    by process: (_ tenant: String, ClaimedBatch) async throws -> Void
) async throws -> Bool {
    let claims = try client.batchClaim("/jobs/rows", options: .init(maximumHold: .seconds(300)))
    var count = 0
    for tenant in tenants.shuffled() {
        let permits = try client.semaphore(NodePath("/jobs/tenants").appending(key: tenant), permits: limit)
        // Take the permit first, and do not wait for it.
        try await permits.withPermitsIfAvailable { _ in
            try await claims.withBatch(of: unfinishedRows(tenant).shuffled(), upTo: 50) { batch in
                count += batch.items.count
                try await process(tenant, batch)
            }
        }
    }
    return count > 0
}
