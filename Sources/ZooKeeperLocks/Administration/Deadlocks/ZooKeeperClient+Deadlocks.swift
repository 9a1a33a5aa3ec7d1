public import ZooKeeper

extension ZooKeeperClient {
    /// Returns the deadlocks among the locks at or under `root`, in any process. See <doc:Deadlocks>.
    ///
    /// This method lists every znode in the subtree and reads each queue that has more than one contender. It confirms
    /// a cycle with a second read, and changes nothing. The report is empty if `root` does not exist.
    ///
    /// To keep the search short, pass the closest common parent of your locks.
    ///
    /// - Throws: `ZooKeeperError` with the code `notAuthorized` if the client is not allowed to list `root` itself, or
    ///   one of the errors common to all requests.
    public func deadlocks(under root: NodePath) async throws(ZooKeeperError) -> DeadlockReport {
        try await DeadlockSearch.report(under: root, limit: nil, self)
    }

    /// Returns the deadlocks among the locks at or under `root`, which is given as a string. See <doc:Deadlocks>.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `notAuthorized` if the client is not allowed to list
    ///   `root` itself, or one of the errors common to all requests.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func deadlocks(under root: String) async throws(ZooKeeperError) -> DeadlockReport {
        try await deadlocks(under: NodePath(root))
    }

    /// Searches at most `limit` znodes for deadlocks, starting with those nearest to `root`.
    package func deadlocks(under root: NodePath, limit: Int) async throws(ZooKeeperError) -> DeadlockReport {
        try await DeadlockSearch.report(under: root, limit: limit, self)
    }
}
