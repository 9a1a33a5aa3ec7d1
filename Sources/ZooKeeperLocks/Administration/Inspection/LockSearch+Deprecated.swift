public import ZooKeeper

extension ZooKeeperClient {
    /// The previous name of `locks(under:)`.
    @available(*, deprecated, renamed: "locks(under:)")
    public func locks(beneath root: NodePath) async throws(ZooKeeperError) -> [LockSummary] {
        try await locks(under: root)
    }

    /// The previous name of `locks(under:)`.
    @available(*, deprecated, renamed: "locks(under:)")
    @_disfavoredOverload @_documentation(visibility: internal)
    public func locks(beneath root: String) async throws(ZooKeeperError) -> [LockSummary] {
        try await locks(under: root)
    }
}
