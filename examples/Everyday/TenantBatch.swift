import ZooKeeper
import ZooKeeperLocks

/// Gives each tenant one batch of its rows, unless `limit` workers are already busy with that tenant.
///
/// - Parameter process: Handles a batch. It must check each row again, fence its write, and catch each row's errors.
/// - Returns: Whether any row was claimed. If none was, pause before the next call.
func importBatches(
    of tenants: [String], limit: Int, _ client: ZooKeeperClient,
    unfinishedRows: (_ tenant: String) async throws -> [String],
    by process: (_ tenant: String, ClaimedBatch) async throws -> Void
) async throws -> Bool {
    var count = 0
    for tenant in tenants.shuffled() {
        let path = try NodePath("/tenants").appending(key: tenant)
        let permits = try client.semaphore(path.appending("workers"), permits: limit)
        let claims = try client.batchClaim(path.appending("rows"), options: .init(maximumHold: .seconds(300)))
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
