import ZooKeeper
import ZooKeeperLocks

/// Gives each tenant one batch of its rows, unless `limit` workers are already busy with that tenant.
///
/// - Returns: Whether any row was claimed. If none was, pause before the next call.
func importBatches(
    of tenants: [String], limit: Int, _ client: ZooKeeperClient,
    unfinishedRows: (_ tenant: String) async throws -> [String],
    by work: (_ tenant: String, ClaimedItem) async throws -> Void
) async throws -> Bool {
    var count = 0
    for tenant in tenants.shuffled() {
        let path = try NodePath("/tenants").appending(key: tenant)
        let permits = try client.semaphore(path.appending("workers"), permits: limit)
        let claims = try client.batchClaim(path.appending("rows"), options: .init(maximumHold: .seconds(300)))
        // Take the permit first, and do not wait for it.
        try await permits.withPermitsIfAvailable { _ in
            try await claims.withBatch(of: unfinishedRows(tenant).shuffled(), upTo: 50) { batch in
                for item in batch.items {
                    try batch.checkHeld(item.id)
                    try await work(tenant, item)
                    await batch.release(item.id)
                    count += 1
                }
            }
        }
    }
    return count > 0
}
