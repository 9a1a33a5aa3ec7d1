import ZooKeeper

/// How the clients of an ``ExpirySweep`` share its position, and take turns; see ``SweepPlan``.
protocol SweepProgress: Sendable {
    init(under parent: NodePath, _ client: ZooKeeperClient)

    /// Returns the position and the number of the parent's children, or `nil` if it has none.
    func read() async throws(ZooKeeperError) -> (position: Int64, childCount: Int)?

    /// Calls `step` with the current position.
    ///
    /// - Returns: `false` if another client is performing this step, or has crashed in it.
    func takeTurn(_ step: (RemovalFence, _ position: Int64) async throws -> Void) async throws -> Bool

    /// Records how far a step has come.
    func write(_ position: Int64) async

    /// Returns whether a child with this name can belong to the application, rather than to the library.
    static func mayExpire(_ name: String) -> Bool
}

/// Uses the modification time of the parent as the position, so that the sweep needs no znodes.
///
/// A step sets that time when it begins, so what an interrupted step has left waits for the next period. Steps can
/// overlap, so a stale delete must be harmless.
struct ParentTime: SweepProgress {
    private let parent: NodePath
    private let client: ZooKeeperClient

    init(under parent: NodePath, _ client: ZooKeeperClient) {
        self.parent = parent
        self.client = client
    }

    func read() async throws(ZooKeeperError) -> (position: Int64, childCount: Int)? {
        guard let stat = try await client.exists(parent), stat.numChildren > 0 else { return nil }
        return (stat.mtime, Int(stat.numChildren))
    }

    func takeTurn(_ step: (RemovalFence, _ position: Int64) async throws -> Void) async throws -> Bool {
        guard let (fence, previous) = try await RemovalFence.raisingVersion(of: parent, client) else { return false }
        try await step(fence, previous.mtime)
        return true
    }

    func write(_ position: Int64) async {}

    static func mayExpire(_ name: String) -> Bool { ChildName(name) != .anchor }
}
