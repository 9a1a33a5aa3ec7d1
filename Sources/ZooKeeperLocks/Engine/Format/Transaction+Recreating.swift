import ZooKeeper

extension Transaction {
    /// Adds the operations that create a znode which this transaction has deleted. The new znode is persistent, because
    /// a transaction cannot create a container.
    ///
    /// - Parameter version: The version of the deleted znode, or `nil` if the client may not write to it. Other clients
    ///   make their writes conditional on a version that they have read, so the new znode starts above a low version,
    ///   and far below a high one.
    mutating func recreate(_ path: NodePath, data: [UInt8], acl: [ACL], after version: Int32?) {
        guard let version else { return create(path, data: data, mode: .persistent, acl: acl) }
        create(path, mode: .persistent, acl: acl)
        if (0..<min(1000, 160_000 / (path.string.utf8.count + 64))).contains(Int(version)) {
            for _ in 0..<version { set(path, data: []) }
        }
        set(path, data: data)
    }
}

extension [ACL] {
    /// Checks that this ACL, as read from `path`, can be applied to another znode.
    ///
    /// - Throws: `ZooKeeperError` with the code `notAuthorized` if the server masked the password hashes, which it does
    ///   for sessions without the `admin` permission.
    func checkHashes(of path: NodePath) throws(ZooKeeperError) {
        guard contains(where: { $0.scheme == "digest" && $0.id.hasSuffix(":x") }) else { return }
        throw RequestFailure(.notAuthorized).requiringPermission("admin", on: path).error(
            operation: "get ACL", path: path)
    }
}
