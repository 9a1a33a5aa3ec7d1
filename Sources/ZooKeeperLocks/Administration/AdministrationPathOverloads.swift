public import ZooKeeper

// See `ZooKeeperClient+StringPaths.swift` for why these overloads are disfavoured and hidden from DocC.

extension ZooKeeperClient {
    /// Calls `locks(under:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func locks(under root: String) async throws(ZooKeeperError) -> [LockSummary] {
        try await locks(under: NodePath(root))
    }

    /// Calls `queue(of:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func queue(of path: String) async throws(ZooKeeperError) -> QueueSnapshot {
        try await queue(of: NodePath(path))
    }

    /// Calls `queueChanges(of:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func queueChanges(of path: String) throws(ZooKeeperError) -> QueueChanges {
        try queueChanges(of: NodePath(path))
    }

    /// Calls `semaphore(_:permits:replacing:options:)` with the path given as a `NodePath`.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func semaphore(
        _ path: NodePath, permits: Int, replacing previous: Int, options: DistributedSemaphore.Options = .init()
    ) throws(ZooKeeperError) -> DistributedSemaphore {
        try semaphore(path.string, permits: permits, replacing: previous, options: options)
    }

    /// Calls `stripedLock(_:stripes:replacing:options:)` with the path given as a `NodePath`.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func stripedLock(
        _ path: NodePath, stripes: Int, replacing previous: Int, options: StripedLock.Options = .init()
    ) throws(ZooKeeperError) -> StripedLock {
        try stripedLock(path.string, stripes: stripes, replacing: previous, options: options)
    }

    /// Calls `changePermits(of:to:acl:timeout:)` with the path given as a `NodePath`.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func changePermits(of path: NodePath, to permits: Int, acl: [ACL] = [.open], timeout: Duration? = nil)
        async throws(LockError)
    {
        try await changePermits(of: path.string, to: permits, acl: acl, timeout: timeout)
    }

    /// Calls `changeStripes(of:to:acl:timeout:)` with the path given as a `NodePath`.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func changeStripes(of path: NodePath, to stripes: Int, acl: [ACL] = [.open], timeout: Duration? = nil)
        async throws(LockError)
    {
        try await changeStripes(of: path.string, to: stripes, acl: acl, timeout: timeout)
    }
}

extension DistributedSemaphore {
    /// Calls `init(_:permits:replacing:client:options:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public init(
        _ path: String, permits: Int, replacing previous: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        try self.init(NodePath(path), permits: permits, replacing: previous, client: client, options: options)
    }
}

extension QueueSnapshot {
    /// Calls `ahead(of:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func ahead(of node: String) throws(ZooKeeperError) -> Int? {
        try ahead(of: NodePath(node))
    }
}

extension StripedLock {
    /// Calls `init(_:stripes:replacing:client:options:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public init(
        _ path: String, stripes: Int, replacing previous: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        try self.init(NodePath(path), stripes: stripes, replacing: previous, client: client, options: options)
    }
}
