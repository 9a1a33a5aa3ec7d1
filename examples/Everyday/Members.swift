import ZooKeeper

/// Tracks group membership. A member's znode is deleted when its session ends, even if its process is killed.
struct Members {
    let client: ZooKeeperClient
    let path: NodePath

    init(_ client: ZooKeeperClient) throws {
        self.client = client
        path = try NodePath("/members")
    }

    /// Joins the group for the current session. Call this again after `SessionState.expired`.
    func join(as name: String) async throws {
        try await client.ensureExists(path, mode: .persistent)
        try await client.create(path.appending("\(name)-"), mode: .ephemeralSequential)
    }

    /// Returns the members' names without the sequence numbers that the server appended.
    func all() async throws -> [String] {
        let names = try await client.childrenIfExists(path) ?? []
        return names.map { String($0.dropLast(11)) }.sorted()
    }
}
