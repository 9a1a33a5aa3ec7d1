import Foundation
import GRDB
import ZooKeeperLocks

/// The shop's stock and orders, in a database that all instances share.
struct Store: Sendable {
    /// A later holder of the product's lock has already used the database.
    struct StaleToken: Error {}

    struct UnknownProduct: Error {}

    enum Availability { case inStock, soldOut, alreadyOrdered }

    let database: DatabasePool

    /// Creates the tables and the product `sneaker`, unless another instance has done so.
    init(_ database: DatabasePool, pieces: Int) throws {
        self.database = database
        try database.write { db in
            try db.execute(
                literal: """
                    CREATE TABLE IF NOT EXISTS products (
                        sku TEXT PRIMARY KEY, pieces INTEGER NOT NULL, token BIGINT NOT NULL DEFAULT 0);
                    CREATE TABLE IF NOT EXISTS sales (
                        sku TEXT NOT NULL, id TEXT NOT NULL, captured BOOLEAN NOT NULL DEFAULT 0, PRIMARY KEY (sku, id));
                    CREATE TABLE IF NOT EXISTS stock_reports (
                        time TEXT NOT NULL, sku TEXT NOT NULL, pieces INTEGER NOT NULL, PRIMARY KEY (time, sku));
                    INSERT INTO products (sku, pieces) VALUES ('sneaker', \(pieces)) ON CONFLICT DO NOTHING;
                    """)
        }
    }

    /// Forgets the tokens of other servers, whose tokens may have been larger.
    func resetTokens() throws { try database.write { try $0.execute(sql: "UPDATE products SET token = 0") } }

    func hasProduct(_ sku: String) async throws -> Bool {
        try await database.read {
            try Row.fetchOne($0, SQLRequest(literal: "SELECT 1 FROM products WHERE sku = \(sku)")) != nil
        }
    }

    func check(_ order: Order, token: FencingToken) async throws -> Availability {
        try await database.write { db in
            try fence(order.sku, token.rawValue, db)
            let known: SQLRequest<Int> = "SELECT 1 FROM sales WHERE sku = \(order.sku) AND id = \(order.id)"
            guard try known.fetchOne(db) == nil else { return .alreadyOrdered }
            let pieces: SQLRequest<Int> = "SELECT pieces FROM products WHERE sku = \(order.sku)"
            let stock = try pieces.fetchOne(db) ?? 0
            return stock > 0 ? .inStock : .soldOut
        }
    }

    func sell(_ order: Order, token: FencingToken) async throws {
        try await database.write { db in
            try fence(order.sku, token.rawValue, db)
            let sale: SQLRequest<Int> = "SELECT 1 FROM sales WHERE sku = \(order.sku) AND id = \(order.id)"
            guard try sale.fetchOne(db) == nil else { return }
            try db.execute(literal: "INSERT INTO sales (sku, id) VALUES (\(order.sku), \(order.id))")
            try db.execute(literal: "UPDATE products SET pieces = pieces - 1 WHERE sku = \(order.sku)")
        }
    }

    private func fence(_ sku: String, _ token: Int64, _ db: Database) throws {
        try db.execute(literal: "UPDATE products SET token = \(token) WHERE sku = \(sku) AND token <= \(token)")
        let query: SQLRequest<Int64> = "SELECT token FROM products WHERE sku = \(sku)"
        guard let stored = try query.fetchOne(db) else { throw UnknownProduct() }
        guard stored == token else { throw StaleToken() }
    }

    /// Records the stock of every product, unless an earlier attempt has done so for `time`.
    func recordStock(at time: Date) async throws {
        try await database.write { db in
            try db.execute(literal: "INSERT OR IGNORE INTO stock_reports SELECT \(time), sku, pieces FROM products")
        }
    }

    /// Returns the next page of a product's order IDs.
    func orders(of sku: String, after last: String) async throws -> [String] {
        try await database.read { db in
            let page: SQLRequest<String> =
                "SELECT id FROM sales WHERE sku = \(sku) AND id > \(last) ORDER BY id LIMIT 100"
            return try page.fetchAll(db)
        }
    }

    func uncapturedOrders() async throws -> [Order] {
        try await database.read { db in
            try Row.fetchAll(db, sql: "SELECT sku, id FROM sales WHERE NOT captured LIMIT 1000")
                .map { Order(sku: $0["sku"], id: $0["id"]) }
        }
    }

    func markCaptured(_ order: Order) async throws {
        try await database.write { db in
            try db.execute(literal: "UPDATE sales SET captured = 1 WHERE sku = \(order.sku) AND id = \(order.id)")
        }
    }
}

/// An order for one piece. The buyer chooses its ID, and repeats it in a retry.
struct Order: Codable, Hashable, Sendable {
    var sku: String
    var id: String
}
