import ZooKeeper
import ZooKeeperLocks

extension ZooKeeperClient {
    /// Returns the children of a lock's path, without the witnesses of the contenders that are among them.
    package func contenders(_ path: NodePath) async throws -> [String] {
        let names = try await children(path)
        let others = names.filter { ChildName($0) != .witness }
        let identifiers = Set(others.map { $0.dropFirst($0.hasPrefix("_c_") ? 3 : 0).prefix(32) })
        return others + names.filter { ChildName($0) == .witness && !identifiers.contains($0.dropFirst(3).prefix(32)) }
    }

    package func contenders(_ path: String) async throws -> [String] { try await contenders(NodePath(path)) }
}
