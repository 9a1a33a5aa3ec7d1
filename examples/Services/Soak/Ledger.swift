import GRDB
import ExampleSupport
import ZooKeeperLocks

/// The protected resource: one counter per lock, in a database that rejects stale fencing tokens.
///
/// A holder reads the counter when it starts and writes the next value when it finishes. If two holders overlapped, one
/// would overwrite the other's update, and the counter would be less than the number of writes.
struct Ledger: Sendable {
    private let database: DatabasePool
    /// Whether the database accepts every write, regardless of its token.
    private let ignoresTokens: Bool

    init(_ environment: ExampleEnvironment, _ disabledRule: DisabledRule?) throws {
        database = try environment.openDatabase()
        ignoresTokens = disabledRule == .tokens
    }

    func prepare() throws {
        try database.write { database in
            try database.execute(
                sql: """
                    CREATE TABLE counter (
                        path TEXT PRIMARY KEY, czxid INTEGER NOT NULL, turn INTEGER NOT NULL, value INTEGER NOT NULL);
                    CREATE TABLE attempt (
                        id INTEGER PRIMARY KEY, path TEXT NOT NULL, czxid INTEGER NOT NULL, turn INTEGER NOT NULL,
                        isAccepted INTEGER NOT NULL, isEnd INTEGER NOT NULL);
                    CREATE TABLE result (key TEXT NOT NULL, value TEXT NOT NULL, PRIMARY KEY (key, value));
                    """)
        }
    }

    /// Records the token and reads the counter at the start of a hold.
    ///
    /// - Returns: The counter, or `nil` if the token is stale.
    func begin(_ path: String, _ token: FencingToken) async throws -> Int? {
        try await write { database in
            try database.execute(
                sql: """
                    INSERT INTO counter (path, czxid, turn, value) VALUES (?, ?, ?, 0)
                    ON CONFLICT (path) DO UPDATE SET czxid = excluded.czxid, turn = excluded.turn
                    WHERE ? OR (czxid, turn) <= (excluded.czxid, excluded.turn)
                    """, arguments: [path, token.rawValue, token.turn ?? 0, ignoresTokens])
            guard try recordAttempt(path, token, isEnd: false, in: database) else { return nil }
            return try Int.fetchOne(database, sql: "SELECT value FROM counter WHERE path = ?", arguments: [path])
        }
    }

    /// Writes the counter, unless a holder with a later token has started.
    func end(_ path: String, _ token: FencingToken, value: Int) async throws {
        try await write { database in
            try database.execute(
                sql: "UPDATE counter SET value = ? WHERE path = ? AND (? OR (czxid, turn) = (?, ?))",
                arguments: [value, path, ignoresTokens, token.rawValue, token.turn ?? 0])
            _ = try recordAttempt(path, token, isEnd: true, in: database)
        }
    }

    /// Records the result that a worker received for a key.
    func store(_ value: String, for key: String) async throws {
        try await write {
            try $0.execute(sql: "INSERT OR IGNORE INTO result (key, value) VALUES (?, ?)", arguments: [key, value])
        }
    }

    /// Records and returns whether the preceding statement changed any rows.
    private func recordAttempt(_ path: String, _ token: FencingToken, isEnd: Bool, in database: Database) throws -> Bool
    {
        let isAccepted = database.changesCount > 0
        try database.execute(
            sql: "INSERT INTO attempt (path, czxid, turn, isAccepted, isEnd) VALUES (?, ?, ?, ?, ?)",
            arguments: [path, token.rawValue, token.turn ?? 0, isAccepted, isEnd])
        return isAccepted
    }

    /// Runs `change` even in a cancelled task, so that late writes reach the database and exercise its fencing.
    private func write<R: Sendable>(_ change: @escaping @Sendable (Database) throws -> R) async throws -> R {
        try await Task { try await database.write(change) }.value
    }
}

extension Ledger {
    struct Write {
        var path: String
        var token: FencingToken
        var isAccepted: Bool
    }

    /// Returns all attempted writes in order.
    func writes() throws -> [Write] {
        try database.read {
            try Row.fetchAll($0, sql: "SELECT path, czxid, turn, isAccepted FROM attempt ORDER BY id").map { row in
                let turn: Int64 = row[2]
                return Write(
                    path: row[0], token: FencingToken(rawValue: row[1], turn: turn == 0 ? nil : UInt32(turn)),
                    isAccepted: row[3])
            }
        }
    }

    /// Returns a message for each counter that differs from its number of accepted increments.
    func lostUpdates() throws -> [String] {
        try database.read {
            try Row.fetchAll(
                $0,
                sql: """
                    SELECT path, value, sum(isEnd AND isAccepted) AS written FROM counter JOIN attempt USING (path)
                    GROUP BY path HAVING value <> written
                    """
            ).map {
                "\($0[2] as Int) holders of \($0[0] as String) incremented its counter, but its value is \($0[1] as Int)"
            }
        }
    }

    /// Returns a message for each key that has more than one result.
    func conflictingResults() throws -> [String] {
        try database.read {
            try Row.fetchAll($0, sql: "SELECT key, count(*) FROM result GROUP BY key HAVING count(*) > 1")
                .map { "workers received \($0[1] as Int) different results for \($0[0] as String)" }
        }
    }
}
