import ZooKeeper
import ZooKeeperLocks

/// Lets one caller at a time ship an order, while other orders proceed. `shipment` must pass the token to the database,
/// so that it can reject the write of a caller that has lost the lock.
func ship(_ order: String, _ client: ZooKeeperClient, by shipment: (FencingToken) async throws -> Void) async throws {
    let orders = try client.keyedLock("/shop/orders", options: .init(maximumHold: .seconds(60), metricsName: "orders"))
    try await orders.withLock(order, timeout: .seconds(10)) { lease in
        try await shipment(lease.fencingToken)
    }
}
