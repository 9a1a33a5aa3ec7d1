import ZooKeeper

/// The znode in which the clients of an ``ExpirySweep`` share its position; see ``SweepPlan``.
///
/// Without it, the position is the creation time of the parent. Losing it therefore only repeats work.
struct SweepPosition: SweepProgress {
    /// No key has this name.
    static let name: String = "%sweep"
    private static let header: [UInt8] = Array("sweep 1\n".utf8)

    private let parent: NodePath
    private let client: ZooKeeperClient
    private var node: NodePath { parent.appending(unchecked: Self.name) }

    init(under parent: NodePath, _ client: ZooKeeperClient) {
        self.parent = parent
        self.client = client
    }

    static func mayExpire(_ name: String) -> Bool {
        name != Self.name && name != RemovalFence.lockName && ChildName(name) != .anchor
    }

    func takeTurn(_ step: (RemovalFence, _ position: Int64) async throws -> Void) async throws -> Bool {
        let outcome: Void? = try await RemovalFence.with(under: parent, on: client, isHousekeeping: true) { fence in
            // Another client may have advanced the position before this one acquired the lock.
            guard let position = try await read()?.position else { return }
            try await step(fence, position)
            await deleteIfLast(fence)
        }
        return outcome != nil
    }

    func read() async throws(ZooKeeperError) -> (position: Int64, childCount: Int)? {
        guard let stat = try await client.exists(parent), stat.numChildren > 0 else { return nil }
        let data = try await client.getIfExists(node)?.data ?? []
        let digits = data.starts(with: Self.header) ? data.dropFirst(Self.header.count) : []
        let stored = Int64(String(decoding: digits, as: UTF8.self)).flatMap { $0 >= 0 ? $0 : nil }
        return (stored ?? stat.ctime, Int(stat.numChildren))
    }

    /// Stores the position if the servers allow that. In a full quota, for example, the sweep must continue without it.
    func write(_ position: Int64) async {
        let data = Self.header + String(position).utf8
        do {
            try await client.direct.set(node, data: data, version: nil)
        } catch {
            guard error.code == .noNode else { return }
            try? await client.direct.create(node, data: data, acl: .sharedOpen, isWithinRecipe: true)
        }
    }

    /// Deletes the znode if nothing is left to sweep, so that the servers can delete the parent.
    func deleteIfLast(_ fence: RemovalFence) async {
        let ownChildCount = fence.lease == nil ? 1 : 2
        guard let stat = try? await client.exists(parent), stat.numChildren <= ownChildCount else { return }
        try? await client.direct.delete(node, version: nil)
    }
}
