import Foundation
import GRDB
import ZooKeeper
import ZooKeeperLocks

/// Sells at most one item per order.
struct Shop: Sendable {
    /// The result of an order.
    enum OrderResult: Sendable {
        case reserved(Store.Order)
        /// The order already exists, because of a double click or a retry.
        case known(Store.Order)
        /// All remaining items are reserved. One may become available at the given time, in seconds since 1970.
        case allReserved(until: Double)
        case soldOut
    }

    let sale: Sale
    let instance: Int
    let client: ZooKeeperClient
    let store: Store

    /// The parent path of the shelves' locks.
    static let path = "/flash-sale/shelves"
    /// Far more stripes than shelves, because two shelves that share a stripe cannot be served concurrently.
    private static let stripes = 1024

    func order(_ key: String, buyer: String) async throws -> OrderResult {
        if let order = try await store.order(key) { return .known(order) }
        // Derive the first shelf from the key, so that duplicates of an order contend for the same lock.
        let first = Int(key.utf8.reduce(5381 as UInt32) { $0 &* 33 &+ UInt32($1) } % UInt32(sale.shelves))
        var rest = (0..<sale.shelves).map { (first + $0) % sale.shelves }
        while true {
            // Do not wait for the lock of a shelf that is already empty.
            let stocked = try await store.stockedShelves()
            guard let index = rest.firstIndex(where: stocked.contains) else {
                if let lapse = try await store.earliestExpiry() { return .allReserved(until: lapse) }
                // An expired reservation may have returned an item to a shelf that this buyer has already tried.
                return stocked.isEmpty ? .soldOut : .allReserved(until: Date().timeIntervalSince1970)
            }
            if let answer = try await sell(key, to: buyer, from: rest.remove(at: index)) { return answer }
        }
    }

    private func sell(_ key: String, to buyer: String, from shelf: Int) async throws -> OrderResult? {
        guard sale.usesLock else { return try await take(key, buyer, from: shelf, token: nil) }
        return try await locks(label: buyer).withLock(Self.name(shelf), timeout: sale.lockTimeout) { lease in
            try await take(key, buyer, from: shelf, token: lease.fencingToken)
        }
    }

    /// The critical section: reads the stock, checks the buyer, and writes the reservation.
    private func take(_ key: String, _ buyer: String, from shelf: Int, token: FencingToken?) async throws
        -> OrderResult?
    {
        if let order = try await store.order(key) { return .known(order) }
        let pieces = try await store.count(shelf: shelf, token: token)
        guard pieces > 0 else { return nil }
        try await checkBuyer()
        let order = Store.Order(
            key: key, buyer: buyer, shelf: shelf, instance: instance, state: .reserved,
            payBy: Date().timeIntervalSince1970 + sale.reservation)
        do {
            try await store.reserve(order, left: pieces - 1, token: token)
            return .reserved(order)
        } catch let error as DatabaseError where error.resultCode == .SQLITE_CONSTRAINT {
            // A duplicate of this order was filled from another shelf in the meantime.
            return try await store.order(key).map(OrderResult.known)
        }
    }

    /// Simulates a call to an external service, such as a fraud check, which cannot be part of a database statement.
    private func checkBuyer() async throws {
        try await Task.sleep(for: .seconds(sale.check))
    }

    private func locks(label: String) throws -> StripedLock {
        var options = StripedLock.Options()
        options.label = label
        return try client.stripedLock(Self.path, stripes: Self.stripes, options: options)
    }

    /// Returns the lock path of each shelf.
    func paths() throws -> [NodePath] {
        let locks = try locks(label: "")
        return (0..<sale.shelves).map { locks.path(of: Self.name($0)) }
    }

    private static func name(_ shelf: Int) -> String { "sneaker/\(shelf)" }
}
