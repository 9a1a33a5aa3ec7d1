public import ZooKeeper

/// Rolling updates that change the number of stripes.
extension StripedLock {
    /// Creates a striped lock with `stripes` stripes that can run alongside clients that still specify the previous
    /// number.
    ///
    /// All clients use the layout stored at the path, so they map each key to the same stripe. After the last old
    /// client has stopped, call ``ZooKeeper/ZooKeeperClient/changeStripes(of:to:acl:timeout:)`` once, or run
    /// `zklock change --stripes 128 /shop/orders`. The new number then applies to all clients, including those that are
    /// already running, and your next release can drop `replacing`.
    ///
    /// - Parameters:
    ///   - path: The parent path of the stripes.
    ///   - stripes: The new number of stripes, up to ``maximumStripes``.
    ///   - previous: The previous number of stripes.
    ///   - client: The client whose session owns the contenders' znodes.
    ///   - options: The options that apply to every contender.
    /// - Throws: The same errors as ``init(_:stripes:client:options:)``.
    public init(
        _ path: NodePath, stripes: Int, replacing previous: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        let old = try Self(path, stripes: previous, client: client, options: options)
        try self.init(path, stripes: stripes, client: client, options: options)
        if previous != stripes { transition = StripeTransition(to: layout, from: old.layout) }
    }
}

extension ZooKeeperClient {
    /// Returns a striped lock with `stripes` stripes at `path` that can run alongside clients that still specify the
    /// previous number. See ``StripedLock/init(_:stripes:replacing:client:options:)``.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public func stripedLock(
        _ path: String, stripes: Int, replacing previous: Int, options: StripedLock.Options = .init()
    ) throws(ZooKeeperError) -> StripedLock {
        try StripedLock(NodePath(path), stripes: stripes, replacing: previous, client: self, options: options)
    }
}
