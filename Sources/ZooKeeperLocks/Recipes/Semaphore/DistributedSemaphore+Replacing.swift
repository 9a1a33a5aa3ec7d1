public import ZooKeeper

/// Rolling updates that change the number of permits.
extension DistributedSemaphore {
    /// Creates a semaphore with `permits` permits that can run alongside clients that still specify the previous
    /// number.
    ///
    /// ```swift
    /// // The previous version has `permits: 3`.
    /// let exports = try client.semaphore("/shop/exports", permits: 7, replacing: 3)
    /// ```
    ///
    /// Old and new clients share one queue. While a new client holds permits, the total number of permits held is at
    /// most the smaller of the two numbers.
    ///
    /// After the last old client has stopped, call ``ZooKeeper/ZooKeeperClient/changePermits(of:to:acl:timeout:)``
    /// once, or run `zklock change --permits 7 /shop/exports`. The new number then applies to all clients, including
    /// those that are already running, and your next release can drop `replacing`. To abandon the update instead,
    /// change the path to the previous number.
    ///
    /// Until the path is changed, a single request for more than the previous number of permits throws
    /// ``LockError/permitsDisagree(_:expected:found:)``. If the new number is smaller, each acquire takes one extra
    /// request during that time. After the change, a value's first acquire takes longer, so keep and reuse it.
    ///
    /// - Parameters:
    ///   - path: The path of the semaphore.
    ///   - permits: The new number of permits, up to 99,999,999.
    ///   - previous: The previous number of permits.
    ///   - client: The client whose session owns the contenders' znodes.
    ///   - options: The options that apply to every contender.
    /// - Throws: The same errors as ``init(_:permits:client:options:)``.
    public init(
        _ path: NodePath, permits: Int, replacing previous: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        // Validate the previous number in the same way as the new one.
        _ = try Self(path, permits: previous, client: client, options: options)
        try self.init(path, permits: permits, client: client, options: options)
        if previous != permits { transition = PermitTransition(to: permits, from: previous) }
    }
}

extension ZooKeeperClient {
    /// Returns a semaphore with `permits` permits at `path` that can run alongside clients that still specify the
    /// previous number. See ``DistributedSemaphore/init(_:permits:replacing:client:options:)``.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument` or `invalidACL`.
    public func semaphore(
        _ path: String, permits: Int, replacing previous: Int, options: DistributedSemaphore.Options = .init()
    ) throws(ZooKeeperError) -> DistributedSemaphore {
        try DistributedSemaphore(
            NodePath(path), permits: permits, replacing: previous, client: self, options: options)
    }
}
