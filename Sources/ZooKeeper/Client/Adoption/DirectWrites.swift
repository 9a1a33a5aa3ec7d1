/// The writes of the recipes, which are sent as they are. Unlike an application's, they adopt no znode; see ``MarkedZnode``.
package struct DirectWrites: Sendable {
    fileprivate let client: ZooKeeperClient

    /// Creates a persistent znode.
    ///
    /// - Parameter isWithinRecipe: Whether the parent belongs to the recipe too, so that the znode needs a ``Placeholder``.
    package func create(
        _ path: NodePath, data: [UInt8], acl: [ACL], isWithinRecipe: Bool
    ) async throws(ZooKeeperError) {
        _ = try await client.perform(.create(path, data: data, mode: .persistent, acl: acl)) { session, deadline in
            if isWithinRecipe { session.sendPlaceholder(at: path, deadline: deadline) }
        }
    }

    @discardableResult
    package func set(_ path: NodePath, data: [UInt8], version: Int32?) async throws(ZooKeeperError) -> Stat {
        let request = Request.set(path, data: data, version: version)
        guard case .stat(let stat) = try await client.perform(request) else { throw client.unexpectedResponse(request) }
        return stat
    }

    package func delete(_ path: NodePath, version: Int32?) async throws(ZooKeeperError) {
        _ = try await client.perform(.delete(path, version: version))
    }

    @discardableResult
    package func commit(_ transaction: Transaction) async throws(ZooKeeperError) -> [Transaction.Result] {
        if transaction.isEmpty { return [] }
        let request = Request.commit(transaction.operations)
        do throws(ZooKeeperError) {
            guard case .committed(let results) = try await client.perform(request) else {
                throw client.unexpectedResponse(request)
            }
            return results
        } catch {
            guard let index = error.failedOperation else { throw error }
            var error = error
            error.path = transaction.operations[index].path
            throw error
        }
    }
}

extension ZooKeeperClient {
    package var direct: DirectWrites { DirectWrites(client: self) }
}
