import Locking
public import ZooKeeper

/// Rolling updates to another number of stripes.
extension StripedLock {
    /// Creates a striped lock with `stripes` stripes that works together with programs that still name the `former`
    /// number.
    ///
    /// All programs lock a key by the layout that the path has, so a key belongs to the same stripe for everybody. When
    /// the last of the old programs is gone, change the path, once:
    /// ``ZooKeeper/ZooKeeperClient/changeStripes(of:to:acl:timeout:)``, or `zklock change --stripes 128 /shop/orders`.
    /// From then on the new number applies, also to programs that are already running, and the next version can drop
    /// `replacing`.
    ///
    /// - Parameters:
    ///   - path: The znode above the stripes.
    ///   - stripes: The new number of stripes, up to ``maximumStripes``.
    ///   - former: The former number of stripes.
    ///   - client: The client in whose sessions the contenders stand.
    ///   - options: The settings of every contender.
    /// - Throws: What ``init(_:stripes:client:options:)`` throws.
    public init(
        _ path: NodePath, stripes: Int, replacing former: Int, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        let old = try Self(path, stripes: former, client: client, options: options)
        try self.init(path, stripes: stripes, client: client, options: options)
        if former != stripes { transition = StripeTransition(to: layout, from: old.layout) }
    }
}

/// Tracks which of two layouts applies: the path's, as far as it is known. A contender that enters by the other one is
/// refused, and told the right one.
final class StripeTransition: Sendable {
    private let layouts: [StripeLayout]
    private let stored: Locked<StripeLayout>

    init(to layout: StripeLayout, from former: StripeLayout) {
        layouts = [layout, former]
        // The first contender creates the path, with the former layout: programs that know only that one may still
        // come.
        stored = Locked(former)
    }

    var current: StripeLayout { stored.withLock { $0 } }

    /// Takes note of the layout that the path has, after an attempt to enter by the layout `tried`.
    ///
    /// - Returns: Whether to try again, by the layout `found`.
    func learn(_ found: StripeLayout?, after tried: StripeLayout) -> Bool {
        guard let found, found != tried, layouts.contains(found) else { return false }
        stored.withLock { $0 = found }
        return true
    }
}

extension ZooKeeperClient {
    /// Returns a striped lock with `stripes` stripes at `path` that works together with programs that still name the
    /// `former` number; see ``StripedLock/init(_:stripes:replacing:client:options:)``.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public func stripedLock(
        _ path: String, stripes: Int, replacing former: Int, options: StripedLock.Options = .init()
    ) throws(ZooKeeperError) -> StripedLock {
        try StripedLock(NodePath(path), stripes: stripes, replacing: former, client: self, options: options)
    }
}
