import ZooKeeper

extension PermitReserve {
    /// Ensures that at least `count` of the `total` permits at `path` are reserved.
    ///
    /// - Returns: `nil` if the path stores a different number of permits. The mismatch is reported when the caller
    ///   joins the queue.
    static func ensure(
        _ count: Int, of total: Int, at path: NodePath, acl: [ACL], _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> PermitReserve? {
        while true {
            do throws(ZooKeeperError) {
                // Read the version before the children, so that any later reservation makes the version check fail.
                guard let (data, stat) = try await client.getIfExists(path) else {
                    try await client.ensureUsablePathExists(path, data: ParentData.semaphore(total), acl: acl)
                    continue
                }
                // The path exists, but stores no number of permits yet.
                if PathMark.isBlank(data) {
                    try await client.direct.set(path, data: ParentData.semaphore(total), version: stat.version)
                    continue
                }
                guard ParentData(data).permits == total else { return nil }
                let reserve = PermitReserve(try await client.children(path))
                if reserve.permits >= count { return reserve }
                var transaction = Transaction()
                let label = "reserved until zklock change sets \(total - count) permits, or restores \(total)"
                let node = path.appending(unchecked: name(count - reserve.permits))
                // Create and delete the name first, or a faulty log replay could hide the reserve; see `Placeholder`.
                transaction.addPlaceholder(at: node)
                transaction.create(node, data: Owner.current(label: label).data, acl: acl)
                // Raise the version, so that only one of several concurrent reservations succeeds.
                transaction.set(path, data: data, version: stat.version)
                // The next iteration lists the new reserve and returns it.
                try await client.direct.commit(transaction)
            } catch {
                // Another client wrote first, or the response was lost. The next iteration reads the current state.
                let isResponseLost = error.outcomeIsUnknown && error.isRetriable
                guard error.code == .badVersion || error.code == .noNode || isResponseLost else { throw error }
            }
        }
    }

    /// Returns whether every reserve znode still exists. Names are never reused, so each has then existed throughout.
    func exists(at path: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError) -> Bool {
        for name in names {
            do throws(ZooKeeperError) {
                guard try await client.exists(path.appending(unchecked: name)) != nil else { return false }
            } catch {
                // The server returns `notAuthorized` only for a znode that exists.
                guard error.code == .notAuthorized else { throw error }
            }
        }
        return true
    }
}
