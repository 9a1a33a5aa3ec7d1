/// Returns the result of a request, or `nil` if it fails with `noNode`.
package func nilIfMissing<Value>(
    _ request: @autoclosure () async throws(ZooKeeperError) -> Value
) async throws(ZooKeeperError) -> Value? {
    do throws(ZooKeeperError) {
        return try await request()
    } catch {
        guard error.code == .noNode else { throw error }
        return nil
    }
}

/// Methods for znodes that may or may not exist. They return normally in the cases where ``get(_:)``, ``children(_:)``,
/// ``delete(_:version:)`` and ``create(_:data:mode:acl:)`` throw `noNode` or `nodeExists`.
extension ZooKeeperClient {
    /// Reads the data of a znode, or returns `nil` if the znode does not exist.
    ///
    /// ```swift
    /// let colour = try await client.getIfExists(path).map { String(decoding: $0.data, as: UTF8.self) } ?? "blue"
    /// ```
    ///
    /// - Throws: ``ZooKeeperError`` with the code `notAuthorized`, or one of the errors common to all requests (see
    ///   ``ZooKeeperClient``).
    public func getIfExists(_ path: NodePath) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat)? {
        try await nilIfMissing(await get(path))
    }

    /// Returns the names of a znode's children, in no particular order, or `nil` if the znode does not exist.
    ///
    /// - Throws: ``ZooKeeperError`` with the code `notAuthorized`, or one of the errors common to all requests (see
    ///   ``ZooKeeperClient``).
    public func childrenIfExists(_ path: NodePath) async throws(ZooKeeperError) -> [String]? {
        try await nilIfMissing(await children(path))
    }

    /// Deletes a znode if it exists. Like ``delete(_:version:)``, it fails if the znode has children.
    ///
    /// If the connection is lost before the response arrives, this method checks whether the znode still exists, and
    /// returns normally if it does not. If the znode exists, another client may have recreated it in the meantime, so
    /// the method throws the original error instead of retrying the delete.
    ///
    /// - Parameters:
    ///   - path: The path of the znode.
    ///   - version: The expected version of the znode, or `nil` to match any version.
    /// - Throws: ``ZooKeeperError`` with the code `notEmpty`, `badVersion` or `notAuthorized`, or one of the errors
    ///   common to all requests (see ``ZooKeeperClient``).
    public func deleteIfExists(_ path: NodePath, version: Int32? = nil) async throws(ZooKeeperError) {
        do throws(ZooKeeperError) {
            try await delete(path, version: version)
        } catch {
            if error.code == .noNode { return }
            guard try await readBack(path, after: error) == nil else { throw error }
        }
    }

    /// Creates a znode if it does not exist, along with any missing parents. An existing znode is left unchanged.
    ///
    /// Missing parents are created with an open ACL. They are persistent if `mode` is `.persistent`, and containers
    /// otherwise. A znode that a lock has created counts as missing, and is
    /// [adopted](<doc:Znodes#Znodes-that-locks-have-created>).
    ///
    /// ```swift
    /// if try await client.createIfMissing(NodePath("/reports/2026-12")) { print("created the znode") }
    /// ```
    ///
    /// - Parameters:
    ///   - path: The path of the znode.
    ///   - data: The data for the znode, if it is created.
    ///   - mode: The lifetime of the znode. Sequential modes are rejected, because they always create a new znode.
    ///   - acl: The ACL for the znode, if it is created.
    /// - Returns: `true` if this call created the znode.
    /// - Throws: ``ZooKeeperError`` with the code `noChildrenForEphemerals`, `notAuthorized`, `invalidACL`,
    ///   `dataTooLarge`, `invalidArgument` for a sequential mode, or one of the errors common to all requests (see
    ///   ``ZooKeeperClient``). If `outcomeIsUnknown` is set, this call or another one may have created the znode, so a
    ///   retry can return `false` even though you created it. If you need to know which client created the znode, store
    ///   unique data in it, call ``sync(_:)``, and read that data back.
    @discardableResult
    public func createIfMissing(
        _ path: NodePath,
        data: [UInt8] = [],
        mode: CreateMode = .persistent,
        acl: [ACL] = [.open]
    ) async throws(ZooKeeperError) -> Bool {
        guard !mode.isSequential else {
            throw ZooKeeperError(
                .invalidArgument, operation: "create", path: path,
                detail: "a sequential mode always creates a new znode: use create(_:data:mode:acl:) instead")
        }
        while true {
            do throws(ZooKeeperError) {
                _ = try await createOrAdopt(path, data: data, mode: mode, acl: acl, expectsZnode: true)
                return true
            } catch {
                if error.code == .nodeExists { return false }
                guard error.code == .noNode, let parent = path.parent else { throw error }
                try await ensureExists(parent, mode: mode == .persistent ? .persistent : .container)
            }
        }
    }

    /// Reads a znode to determine the outcome of a write whose response was lost. Returns `nil` if it does not exist.
    ///
    /// The read shows the write if it has been executed. If not, a stalled server may still forward it later.
    ///
    /// - Throws: `loss`, unless it is a lost connection or an expired session with an unknown outcome. Also throws
    ///   `loss` if the read fails.
    func readBack(
        _ path: NodePath, after loss: ZooKeeperError
    ) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat)? {
        guard loss.outcomeIsUnknown, loss.code == .connectionLost || loss.code == .sessionExpired else { throw loss }
        do throws(ZooKeeperError) {
            try await sync(path)
            return try await getIfExists(path)
        } catch {
            throw loss
        }
    }
}
