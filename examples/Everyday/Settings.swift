import ZooKeeper

/// Settings shared by all processes. Each setting is a znode, and its default applies until a value is set.
struct Settings {
    let client: ZooKeeperClient

    func value(of name: String, default preset: String) async throws -> String {
        guard let (data, _) = try await client.getIfExists(NodePath("/settings/\(name)")) else { return preset }
        return String(decoding: data, as: UTF8.self)
    }

    func set(_ name: String, to value: String) async throws {
        try await client.setOrCreate(NodePath("/settings/\(name)"), data: Array(value.utf8))
    }

    func reset(_ name: String) async throws {
        try await client.deleteIfExists(NodePath("/settings/\(name)"))
    }
}
