import ZooKeeper
import ZooKeeperLocks

/// Holds one key of a keyed lock, and requests another as soon as the znode `/go` exists.
struct NestedWork: Work {
    private let outer: Int
    private let inner: Int

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 2 else { return nil }
        (outer, inner) = (numbers[0], numbers[1])
    }

    func run(_ client: ZooKeeperClient) async throws {
        var options = KeyedLock.Options()
        options.label = "worker-\(outer)"
        let users = try client.keyedLock("/locks/users", options: options)
        do {
            try await users.withLock("user:\(outer)") { _ in
                for try await value in client.changes(of: try NodePath("/go")) where value != nil { break }
                try await users.withLock("user:\(inner)") { _ in }
            }
            print("finished")
        } catch LockError.lost {
            print("lost")
        }
    }
}
