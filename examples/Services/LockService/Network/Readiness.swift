import ZooKeeper

/// Checks that the instance can grant locks. Each check is a quorum write and needs no token, so concurrent requests share
/// one.
actor Readiness {
    private let client: ZooKeeperClient
    private var current: Task<Bool, Never>?

    init(client: ZooKeeperClient) { self.client = client }

    func check() async -> Bool {
        let check =
            current
            ?? Task {
                defer { current = nil }
                return (try? await client.checkReadiness()) != nil
            }
        current = check
        return await check.value
    }
}
