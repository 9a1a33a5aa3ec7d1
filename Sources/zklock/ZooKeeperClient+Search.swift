import ZooKeeper
import ZooKeeperLocks

extension ZooKeeperClient {
    /// Searches a subtree, and shows the progress on a terminal.
    func searchShowingProgress(under path: NodePath, onVisit: (VisitedZnode) -> Void) async throws -> LockSearchResult {
        let progress = ProgressLine()
        defer { progress.clear() }
        var count = 0
        return try await searchLocks(under: path) { znode in
            count += 1
            progress.update("\(path): \(count) znodes scanned")
            onVisit(znode)
        }
    }
}
