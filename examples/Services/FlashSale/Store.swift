import Foundation
import GRDB
import ExampleSupport
import ZooKeeperLocks

/// The stock and the orders, in a database shared by all instances. It rejects a fencing token that is older than the
/// latest one it has seen for the shelf.
struct Store: Sendable {
    /// An order for one item.
    struct Order: Codable, FetchableRecord, Sendable {
        enum State: String, Codable { case reserved, paid, lapsed }

        /// The idempotency key. The buyer's browser chooses it and reuses it for retries.
        var key: String
        var buyer: String
        var shelf: Int
        var instance: Int
        var state: State
        /// When the reservation expires unless it is paid, in seconds since 1970.
        var payBy: Double
    }

    /// The current totals of the sale.
    struct Totals: Codable, Equatable, Sendable {
        /// The items that can be bought, including those of expired reservations.
        var left: Int
        /// The reservations that can still be paid.
        var reserved: Int
        /// The expired reservations whose items return to the shelf when its next buyer arrives.
        var expired: Int
        var paid: Int
        /// The number of writes rejected because the writer had lost the lock without noticing.
        var refused: Int
    }

    /// The token is stale, because a later holder has already accessed the shelf.
    struct StaleToken: Error {}

    let database: DatabasePool

    /// The database contains a sale with a different number of items or shelves.
    struct SaleMismatch: Error, CustomStringConvertible {
        var pieces: Int
        var shelves: Int
        var description: String {
            "the database contains a sale of \(pieces) items on \(shelves) shelves; pass the same values to --pieces and --shelves, or use another file"
        }
    }

    /// Distributes the items across the shelves, unless the database already contains this sale.
    ///
    /// - Throws: ``SaleMismatch`` or `DatabaseError`.
    static func prepare(_ sale: Sale) throws {
        try sale.environment.openDatabase().write { database in
            try database.execute(
                sql: """
                    CREATE TABLE IF NOT EXISTS sale (pieces INTEGER NOT NULL, shelves INTEGER NOT NULL);
                    CREATE TABLE IF NOT EXISTS shelf (number INTEGER PRIMARY KEY, pieces INTEGER NOT NULL, token INTEGER NOT NULL);
                    CREATE TABLE IF NOT EXISTS purchase (
                        key TEXT PRIMARY KEY, buyer TEXT NOT NULL, shelf INTEGER NOT NULL, instance INTEGER NOT NULL,
                        state TEXT NOT NULL, payBy REAL NOT NULL);
                    CREATE INDEX IF NOT EXISTS purchaseOfShelf ON purchase (shelf, state);
                    CREATE TABLE IF NOT EXISTS refusal (token INTEGER NOT NULL, latest INTEGER NOT NULL);
                    """)
            if sale.environment.hasNewServers { try database.execute(sql: "UPDATE shelf SET token = 0") }
            if let known = try Row.fetchOne(database, sql: "SELECT pieces, shelves FROM sale") {
                guard known[0] == sale.pieces, known[1] == sale.shelves else {
                    throw SaleMismatch(pieces: known[0], shelves: known[1])
                }
                return
            }
            try database.execute(sql: "INSERT INTO sale VALUES (?, ?)", arguments: [sale.pieces, sale.shelves])
            for number in 0..<sale.shelves {
                let pieces = sale.pieces * (number + 1) / sale.shelves - sale.pieces * number / sale.shelves
                try database.execute(
                    sql: "INSERT INTO shelf (number, pieces, token) VALUES (?, ?, 0)", arguments: [number, pieces])
            }
        }
    }

    func order(_ key: String) async throws -> Order? {
        try await database.read { try Self.order(key, at: Date().timeIntervalSince1970, in: $0) }
    }

    /// Reports an expired reservation as lapsed, although its row changes only when the shelf's next buyer arrives.
    private static func order(_ key: String, at now: Double, in database: Database) throws -> Order? {
        guard var order = try Order.fetchOne(database, sql: "SELECT * FROM purchase WHERE key = ?", arguments: [key])
        else { return nil }
        if order.state == .reserved, order.payBy < now { order.state = .lapsed }
        return order
    }

    func totals() async throws -> Totals {
        try await database.read { database in
            func count(_ sql: String) throws -> Int { try Int.fetchOne(database, sql: sql) ?? 0 }
            let expired =
                try Int.fetchOne(
                    database, sql: "SELECT count(*) FROM purchase WHERE state = 'reserved' AND payBy < ?",
                    arguments: [Date().timeIntervalSince1970]) ?? 0
            return Totals(
                left: try count("SELECT sum(pieces) FROM shelf") + expired,
                reserved: try count("SELECT count(*) FROM purchase WHERE state = 'reserved'") - expired,
                expired: expired,
                paid: try count("SELECT count(*) FROM purchase WHERE state = 'paid'"),
                refused: try count("SELECT count(*) FROM refusal"))
        }
    }

    /// Returns the shelves that have items or expired reservations. This takes no lock, so the result may be out of
    /// date.
    func stockedShelves() async throws -> Set<Int> {
        try await database.read { database in
            try Int.fetchSet(
                database,
                sql: """
                    SELECT number FROM shelf WHERE pieces > 0
                    UNION SELECT shelf FROM purchase WHERE state = 'reserved' AND payBy < ?
                    """, arguments: [Date().timeIntervalSince1970])
        }
    }

    /// Returns when the earliest reservation expires, in seconds since 1970, or `nil` if nothing is reserved.
    func earliestExpiry() async throws -> Double? {
        try await database.read {
            try Double.fetchOne($0, sql: "SELECT min(payBy) FROM purchase WHERE state = 'reserved'")
        }
    }

    /// Restocks the items of expired reservations and returns the number of items on the shelf. After this call,
    /// earlier tokens are rejected.
    ///
    /// - Throws: ``StaleToken`` if the shelf has already seen a later token.
    func count(shelf: Int, token: FencingToken?) async throws -> Int {
        try await fenced(shelf: shelf, token) { database in
            try database.execute(
                sql: "UPDATE purchase SET state = 'lapsed' WHERE shelf = ? AND state = 'reserved' AND payBy < ?",
                arguments: [shelf, Date().timeIntervalSince1970])
            try database.execute(
                sql: "UPDATE shelf SET pieces = pieces + ? WHERE number = ?", arguments: [database.changesCount, shelf])
            return try Int.fetchOne(database, sql: "SELECT pieces FROM shelf WHERE number = ?", arguments: [shelf]) ?? 0
        }
    }

    /// Records the order and the number of items left on its shelf.
    ///
    /// - Throws: ``StaleToken`` if the shelf has already seen a later token, or `DatabaseError` if the order already
    ///   exists.
    func reserve(_ order: Order, left: Int, token: FencingToken?) async throws {
        try await fenced(shelf: order.shelf, token) { database in
            try database.execute(
                sql: "UPDATE shelf SET pieces = ? WHERE number = ?", arguments: [left, order.shelf])
            try database.execute(
                sql: "INSERT INTO purchase (key, buyer, shelf, instance, state, payBy) VALUES (?, ?, ?, ?, ?, ?)",
                arguments: [order.key, order.buyer, order.shelf, order.instance, order.state.rawValue, order.payBy])
        }
    }

    /// Records a payment. This is idempotent and needs no lock, because a single statement decides whether the payment
    /// is in time.
    ///
    /// - Returns: The updated order, or `nil` if there is no such order.
    func pay(_ key: String) async throws -> Order? {
        try await database.write { database in
            let now = Date().timeIntervalSince1970
            try database.execute(
                sql: "UPDATE purchase SET state = 'paid' WHERE key = ? AND state = 'reserved' AND payBy >= ?",
                arguments: [key, now])
            return try Self.order(key, at: now, in: database)
        }
    }

    private func fenced<R: Sendable>(
        shelf: Int, _ token: FencingToken?, _ body: @escaping @Sendable (Database) throws -> R
    ) async throws -> R {
        let result = try await database.write { database -> R? in
            guard let token = token?.rawValue else { return try body(database) }
            try database.execute(
                sql: "UPDATE shelf SET token = ? WHERE number = ? AND token <= ?", arguments: [token, shelf, token])
            if database.changesCount == 1 { return try body(database) }
            try database.execute(
                sql: "INSERT INTO refusal (token, latest) SELECT ?, token FROM shelf WHERE number = ?",
                arguments: [token, shelf])
            return nil
        }
        guard let result else { throw StaleToken() }
        return result
    }
}
