import ZooKeeper

/// Deletes the records of items that no worker claims again, usually because their owner crashed after finishing them.
extension BatchClaim {
    /// How long a client takes part in the sweep after its latest claim, which limits its memory if it uses many paths.
    private static let participation: Duration = .seconds(600)
    private static let maximumConcurrentDeletions: Int = 64

    /// Even an empty claim takes part for all forms, because the items of the old records may never be listed again.
    func sweepRecords() {
        for form in ItemName.Form.allCases { recordSweep(of: form).takePart(for: Self.participation, on: client) }
    }

    func recordSweep(of form: ItemName.Form) -> ExpirySweep {
        let parent = form.records(path)
        // Every name under that parent can be an item, so the sweep can have no znodes there.
        return ExpirySweep(under: parent, lifetime: recordLifetime, progress: ParentTime.self) {
            [recordLifetime] names, fence, client in
            let cutoff = fence.now - recordLifetime.milliseconds
            _ = try await names.concurrentMap(batchSize: Self.maximumConcurrentDeletions) {
                name async throws(LockError) in
                try await CallPlan.unlimited.retry(with: client, on: parent) { () async throws(ZooKeeperError) in
                    try await Self.delete(parent.appending(unchecked: name), ifClaimedBy: cutoff, client)
                }
            }
        }
    }

    /// The record of a held item has a child, so even a late delete cannot affect an owner.
    private static func delete(_ record: NodePath, ifClaimedBy cutoff: Int64, _ client: ZooKeeperClient)
        async throws(ZooKeeperError)
    {
        guard let stat = try await client.exists(record), stat.numChildren == 0, stat.mtime <= cutoff else { return }
        guard let found = try await client.getIfExists(record), found.stat.mzxid == stat.mzxid else { return }
        guard Owner(found.data) != nil else { return }
        do {
            try await client.direct.delete(record, version: stat.version)
        } catch  where [.noNode, .notEmpty, .badVersion].contains(error.code) {
            // A worker has claimed the item meanwhile.
        }
    }
}
