public import ZooKeeper

extension NodePath {
    /// Returns the path of the child that stands for `key`, which can be any text, such as a tenant's name or a URL.
    ///
    /// ```swift
    /// let exports = try client.semaphore(NodePath("/exports").appending(key: "https://example.com/a"), permits: 4)
    /// ```
    ///
    /// The name is encoded as in a ``KeyedLock``, and `KeyedLock.key(of:)` decodes it. Unlike a keyed lock, a recipe at
    /// this path does not delete the path after use; see <doc:StoredZnodes>.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidArgument` if the key is empty or exceeds
    ///   ``KeyedLock/maximumKeyLength``, or `invalidPath` if the resulting path is too long.
    public func appending(key: String) throws(ZooKeeperError) -> NodePath {
        try NodePath(KeyedLock.path(of: key, under: self, operation: "append key").string)
    }
}
