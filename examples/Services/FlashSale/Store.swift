import Foundation
import GRDB
import Stage
import ZooKeeperLocks

/// The stock and the orders, in a database that all instances share. It refuses whoever comes with an older token than somebody before.
struct Store: Sendable {
    /// A piece that somebody has, or had.
    struct Order: Codable, FetchableRecord, Sendable {
        enum State: String, Codable { case reserved, paid, lapsed }

        /// Chosen by the buyer's browser, which sends the same one when it submits again.
        var key: String
        var buyer: String
        var shelf: Int
        var instance: Int
        var state: State
        /// When the piece goes to somebody else unless it is paid, in seconds since 1970.
        var payBy: Double
    }

    /// How the sale stands.
    struct Figures: Codable, Equatable, Sendable {
        /// The pieces that can be bought, including those of expired reservations.
        var left: Int
        /// The reservations that can still be paid.
        var reserved: Int
        /// The expired reservations whose pieces return to the shelf when its next buyer arrives.
        var expired: Int
        var paid: Int
        /// How often somebody was refused who had lost the lock without knowing.
        var refused: Int
    }

    /// A later holder has been here.
    struct Refused: Error {}

    let database: DatabasePool

    /// The database has a sale with other figures.
    struct OtherSale: Error, CustomStringConvertible {
        var pieces: Int
        var shelves: Int
        var description: String {
            "the database has a sale of \(pieces) pieces on \(shelves) shelves: name the same with --pieces and --shelves, or another file"
        }
    }

    /// Lays the pieces on the shelves, unless the sale is on already.
    ///
    /// - Throws: ``OtherSale``; `DatabaseError`.
    static func prepare(_ sale: Sale) throws {
        try sale.place.openDatabase().write { database in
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
            if sale.place.hasNewServers { try database.execute(sql: "UPDATE shelf SET token = 0") }
            if let known = try Row.fetchOne(database, sql: "SELECT pieces, shelves FROM sale") {
                guard known[0] == sale.pieces, known[1] == sale.shelves else {
                    throw OtherSale(pieces: known[0], shelves: known[1])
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

    func figures() async throws -> Figures {
        try await database.read { database in
            func count(_ sql: String) throws -> Int { try Int.fetchOne(database, sql: sql) ?? 0 }
            let expired =
                try Int.fetchOne(
                    database, sql: "SELECT count(*) FROM purchase WHERE state = 'reserved' AND payBy < ?",
                    arguments: [Date().timeIntervalSince1970]) ?? 0
            return Figures(
                left: try count("SELECT sum(pieces) FROM shelf") + expired,
                reserved: try count("SELECT count(*) FROM purchase WHERE state = 'reserved'") - expired,
                expired: expired,
                paid: try count("SELECT count(*) FROM purchase WHERE state = 'paid'"),
                refused: try count("SELECT count(*) FROM refusal"))
        }
    }

    /// The shelves that have pieces, or get some back. Without the lock this may be wrong a moment later.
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

    /// When the first piece goes back unless it is paid, in seconds since 1970; `nil` if none is reserved.
    func earliestLapse() async throws -> Double? {
        try await database.read {
            try Double.fetchOne($0, sql: "SELECT min(payBy) FROM purchase WHERE state = 'reserved'")
        }
    }

    /// Puts back what was not paid in time, and counts what is on the shelf.
    ///
    /// - Throws: ``Refused`` if somebody with a later token was here. From here on, everybody with an earlier one is refused.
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

    /// Writes down that the buyer has a piece, and how many are left.
    ///
    /// - Throws: ``Refused``, as above; `DatabaseError` if the order is there already.
    func reserve(_ order: Order, left: Int, token: FencingToken?) async throws {
        try await fenced(shelf: order.shelf, token) { database in
            try database.execute(
                sql: "UPDATE shelf SET pieces = ? WHERE number = ?", arguments: [left, order.shelf])
            try database.execute(
                sql: "INSERT INTO purchase (key, buyer, shelf, instance, state, payBy) VALUES (?, ?, ?, ?, ?, ?)",
                arguments: [order.key, order.buyer, order.shelf, order.instance, order.state.rawValue, order.payBy])
        }
    }

    /// Takes a payment. It may come twice, and needs no lock: one statement decides whether it comes in time.
    ///
    /// - Returns: The order as it is then; `nil` if there is none.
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
        guard let result else { throw Refused() }
        return result
    }
}
