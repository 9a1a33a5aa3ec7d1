public import ZooKeeper

/// Rolling updates to another number of permits.
extension DistributedSemaphore {
    /// Creates a semaphore with `permits` permits that works together with programs that still name the `former`
    /// number.
    ///
    /// ```swift
    /// // The previous version has `permits: 3`.
    /// let exports = try client.semaphore("/shop/exports", permits: 7, replacing: 3)
    /// ```
    ///
    /// Old and new programs take turns in one queue. While one of the new programs holds permits, the permits held in
    /// all are at most the smaller of the two numbers.
    ///
    /// When the last of the old programs is gone, change the path, once:
    /// ``ZooKeeper/ZooKeeperClient/changePermits(of:to:acl:timeout:)``, or `zklock change --permits 7 /shop/exports`.
    /// From then on the new number applies, also to programs that are already running, and the next version can drop
    /// `replacing`. To abandon the update instead, change the path to the former number.
    ///
    /// Until the change, a contender that asks for more than the former number at once is refused
    /// (``LockError/permitsDisagree(_:expected:found:)``). If the new number is the smaller one, an acquire takes one
    /// more request.
    ///
    /// - Parameters:
    ///   - path: The znode of the semaphore.
    ///   - permits: The new number of permits, up to 99,999,999.
    ///   - former: The former number of permits.
    ///   - client: The client in whose sessions the contenders stand.
    ///   - options: The settings of every contender.
    /// - Throws: What ``init(_:permits:client:options:)`` throws.
    public init(
        _ path: NodePath, permits: Int, replacing former: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        // The former number has to pass the same checks.
        _ = try Self(path, permits: former, client: client, options: options)
        try self.init(path, permits: permits, client: client, options: options)
        if former != permits { transition = PermitTransition(to: permits, from: former) }
    }
}

extension ZooKeeperClient {
    /// Returns a semaphore with `permits` permits at `path` that works together with programs that still name the
    /// `former` number; see ``DistributedSemaphore/init(_:permits:replacing:client:options:)``.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument` or `invalidACL`.
    public func semaphore(
        _ path: String, permits: Int, replacing former: Int, options: DistributedSemaphore.Options = .init()
    ) throws(ZooKeeperError) -> DistributedSemaphore {
        try DistributedSemaphore(
            NodePath(path), permits: permits, replacing: former, client: self, options: options)
    }
}
