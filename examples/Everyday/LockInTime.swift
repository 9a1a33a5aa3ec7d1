import ZooKeeper
import ZooKeeperLocks

/// Sells one item at a time, and turns a customer away if the lock is not acquired within `timeout`.
func sell(
    _ article: String, within timeout: Duration, _ client: ZooKeeperClient,
    by sale: (FencingToken) async throws -> Int
) async throws -> String {
    let articles = try client.keyedLock("/shop/articles")
    let left = try await articles.withLockIfAvailable(article, timeout: timeout) { lease in
        try await sale(lease.fencingToken)
    }
    guard let left else { return "please come again later" }
    return "sold, \(left) left"
}
