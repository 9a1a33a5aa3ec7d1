import ZooKeeper
import ZooKeeperLocks

/// Returns the lock of an order, in one of several ensembles. Pass one client for each ensemble, and at least one.
///
/// Every process must pass the same ensembles in the same order. A key that moves to another ensemble can have two
/// holders, and its fencing tokens can decrease, so stop all processes before you change the list.
func lock(forOrder order: String, among clients: [ZooKeeperClient]) throws -> DistributedLock {
    // Unlike `hashValue`, this hash is the same in every process.
    let index = Int(StripeHash.hash(order.utf8) % UInt64(clients.count))
    return try clients[index].keyedLock("/shop/orders").lock(for: order)
}
