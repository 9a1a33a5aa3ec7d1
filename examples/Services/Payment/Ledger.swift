import GRDB
import ExampleSupport
import ZooKeeperLocks

/// A service that stores balances in its own database. Each entry carries the key of the order that caused it and is
/// applied only once.
struct Ledger: Sendable {
    /// The token is stale, because a later holder of the lock has already accessed the row.
    struct StaleToken: Error {}

    let database: DatabasePool

    func prepare(_ names: Int, amount: Int) async throws {
        try await database.write { database in
            try database.execute(
                sql: """
                    DROP TABLE IF EXISTS amount;
                    DROP TABLE IF EXISTS entry;
                    CREATE TABLE amount (name INTEGER PRIMARY KEY, value INTEGER NOT NULL, token INTEGER NOT NULL DEFAULT 0);
                    CREATE TABLE entry (key TEXT NOT NULL, name INTEGER NOT NULL, change INTEGER NOT NULL, PRIMARY KEY (key, name));
                    """)
            for name in 0..<names {
                try database.execute(sql: "INSERT INTO amount (name, value) VALUES (?, ?)", arguments: [name, amount])
            }
        }
    }

    /// Returns whether the balance covers `amount` or the entry for `key` already exists. After this call, earlier
    /// tokens are rejected.
    ///
    /// - Throws: ``StaleToken`` if the row has already seen a later token.
    func covers(_ key: String, _ name: Int, _ amount: Int, token: FencingToken?) async throws -> Bool {
        try await fenced(name, token) { database in
            try Bool.fetchOne(
                database,
                sql:
                    "SELECT EXISTS (SELECT 1 FROM entry WHERE key = ? AND name = ?) OR value >= ? FROM amount WHERE name = ?",
                arguments: [key, name, amount, name]) ?? false
        }
    }

    /// Applies a change, unless it has already been applied.
    ///
    /// - Throws: ``StaleToken`` if the row has already seen a later token.
    func apply(_ key: String, _ name: Int, _ change: Int, token: FencingToken?) async throws {
        try await fenced(name, token) { database in
            try database.execute(
                sql: "INSERT OR IGNORE INTO entry (key, name, change) VALUES (?, ?, ?)", arguments: [key, name, change])
            if database.changesCount == 1 {
                try database.execute(
                    sql: "UPDATE amount SET value = value + ? WHERE name = ?", arguments: [change, name])
            }
        }
    }

    /// Reverts a change, if it was applied.
    func revert(_ key: String, _ name: Int, token: FencingToken?) async throws {
        try await fenced(name, token) { database in
            try database.execute(
                sql: """
                    UPDATE amount SET value = value - coalesce((SELECT change FROM entry WHERE key = ? AND name = ?), 0) \
                    WHERE name = ?
                    """, arguments: [key, name, name])
            try database.execute(sql: "DELETE FROM entry WHERE key = ? AND name = ?", arguments: [key, name])
        }
    }

    func values() async throws -> [Int] {
        try await database.read { try Int.fetchAll($0, sql: "SELECT value FROM amount ORDER BY name") }
    }

    private func fenced<R: Sendable>(
        _ name: Int, _ token: FencingToken?, _ body: @escaping @Sendable (Database) throws -> R
    ) async throws -> R {
        try await database.write { database in
            if let token = token?.rawValue {
                try database.execute(
                    sql: "UPDATE amount SET token = ? WHERE name = ? AND token <= ?", arguments: [token, name, token])
                guard database.changesCount == 1 else { throw StaleToken() }
            }
            return try body(database)
        }
    }
}

/// The service that stores the outcome of each order. The first recorded outcome is final.
struct Orders: Sendable {
    enum Outcome: String, Sendable { case paid, declined }

    let database: DatabasePool

    func prepare() async throws {
        try await database.write {
            try $0.execute(
                sql: """
                    DROP TABLE IF EXISTS outcome;
                    CREATE TABLE outcome (key TEXT PRIMARY KEY, outcome TEXT, token INTEGER NOT NULL DEFAULT 0);
                    """)
        }
    }

    /// Returns the order's outcome, or `nil` if it is undecided. After this call, earlier tokens are rejected.
    ///
    /// - Throws: ``Ledger/StaleToken`` if the order has already seen a later token.
    func outcome(of key: String, token: FencingToken?) async throws -> Outcome? {
        try await database.write { database in
            try database.execute(sql: "INSERT OR IGNORE INTO outcome (key) VALUES (?)", arguments: [key])
            try update(key, "token = coalesce(?, token)", token?.rawValue, token, database)
            return try String.fetchOne(database, sql: "SELECT outcome FROM outcome WHERE key = ?", arguments: [key])
                .flatMap(Outcome.init)
        }
    }

    /// Records the outcome, unless the order already has one.
    ///
    /// - Throws: ``Ledger/StaleToken`` if the order has already seen a later token.
    func set(_ key: String, _ outcome: Outcome, token: FencingToken?) async throws {
        try await database.write { database in
            try update(key, "outcome = coalesce(outcome, ?)", outcome.rawValue, token, database)
        }
    }

    private func update(
        _ key: String, _ change: String, _ value: (any DatabaseValueConvertible)?, _ token: FencingToken?,
        _ database: Database
    ) throws {
        try database.execute(
            sql: "UPDATE outcome SET \(change) WHERE key = ? AND token <= coalesce(?, token)",
            arguments: [value, key, token?.rawValue])
        guard database.changesCount == 1 else { throw Ledger.StaleToken() }
    }

    func count(_ outcome: Outcome) async throws -> Int {
        try await database.read {
            try Int.fetchOne(
                $0, sql: "SELECT count(*) FROM outcome WHERE outcome = ? AND key LIKE 'payment-%'",
                arguments: [outcome.rawValue]) ?? 0
        }
    }
}
