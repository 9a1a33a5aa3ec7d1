import ZooKeeper

/// Calls `apply` with the current log level and again after each change, until it returns `false`.
func followLogLevel(_ client: ZooKeeperClient, apply: (String) async -> Bool) async throws {
    for try await setting in client.changes(of: try NodePath("/settings/log-level")) {
        let level = setting.map { String(decoding: $0.data, as: UTF8.self) } ?? "info"
        guard await apply(level) else { return }
    }
}
