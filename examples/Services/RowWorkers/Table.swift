import Foundation
import GRDB
import ExampleSupport
import ZooKeeperLocks

/// The table of rows to process. Each row stores its current worker and fencing token, and rejects writes from earlier
/// workers.
struct Table: Sendable {
    private static let maximumFailures = 3

    let database: DatabasePool

    func prepare(rows: Int) async throws {
        try await database.write { database in
            try database.execute(
                sql: """
                    DROP TABLE IF EXISTS work;
                    DROP TABLE IF EXISTS result;
                    CREATE TABLE work (
                        id INTEGER PRIMARY KEY, isDone INTEGER NOT NULL DEFAULT 0, worker INTEGER, token INTEGER NOT NULL DEFAULT 0,
                        failures INTEGER NOT NULL DEFAULT 0, error TEXT);
                    CREATE INDEX unfinishedWork ON work (isDone, id);
                    CREATE TABLE result (work INTEGER NOT NULL, worker INTEGER NOT NULL);
                    CREATE TABLE IF NOT EXISTS lateResult (worker INTEGER NOT NULL);
                    DELETE FROM lateResult;
                    """)
            for id in 1...rows { try database.execute(sql: "INSERT INTO work (id) VALUES (?)", arguments: [id]) }
        }
    }

    func unfinished(limit: Int) async throws -> [Int] {
        try await database.read {
            try Int.fetchAll($0, sql: "SELECT id FROM work WHERE isDone = 0 ORDER BY id LIMIT ?", arguments: [limit])
        }
    }

    /// Assigns the given rows to the worker, skipping those that are done or have a later token.
    ///
    /// - Parameter rows: The token of each row. Without tokens, the last writer wins.
    /// - Returns: The rows that the worker may process.
    func assign(_ rows: [Int: FencingToken?], worker: Int) async throws -> [Int] {
        try await database.write { database in
            try rows.keys.sorted().filter { row in
                let token = rows[row]??.rawValue
                try database.execute(
                    sql:
                        "UPDATE work SET worker = ?, token = coalesce(?, token) WHERE id = ? AND isDone = 0 AND token <= coalesce(?, token)",
                    arguments: [worker, token, row, token])
                return database.changesCount == 1
            }
        }
    }

    /// Stores a row's result, unless a worker with a later token has taken over the row.
    func finish(_ row: Int, worker: Int, token: FencingToken?) async throws {
        try await database.write { database in
            try database.execute(
                sql: "UPDATE work SET isDone = 1 WHERE id = ? AND (? IS NULL OR (token = ? AND isDone = 0))",
                arguments: [row, token?.rawValue, token?.rawValue])
            let isMine = database.changesCount == 1
            try database.execute(
                sql: isMine
                    ? "INSERT INTO result (work, worker) VALUES (?, ?)" : "INSERT INTO lateResult (worker) VALUES (?)",
                arguments: isMine ? [row, worker] : [worker])
        }
    }

    /// Counts a row's failure, and returns whether the row is now abandoned. `ClaimedItem.attempt` cannot replace this
    /// count, because it also rises for the rows that a crashed worker never started.
    func recordFailure(_ row: Int, _ error: any Error, token: FencingToken?) async throws -> Bool {
        try await database.write { database in
            try database.execute(
                sql: """
                    UPDATE work SET failures = failures + 1, error = ?, isDone = (failures + 1 >= ?)
                    WHERE id = ? AND isDone = 0 AND token = coalesce(?, token)
                    """,
                arguments: ["\(error)", Self.maximumFailures, row, token?.rawValue])
            return try Bool.fetchOne(database, sql: "SELECT isDone FROM work WHERE id = ?", arguments: [row]) ?? false
        }
    }

    func doneCount() async throws -> Int {
        try await database.read { try Int.fetchOne($0, sql: "SELECT count(*) FROM work WHERE isDone = 1") ?? 0 }
    }

    func verdict(rows: Int, seconds: Double) async throws -> Verdict {
        try await database.read { database in
            let counts = try Row.fetchAll(
                database, sql: "SELECT worker, count(*) FROM result GROUP BY worker ORDER BY worker")
            let repeated = try Int.fetchOne(
                database, sql: "SELECT count(*) FROM (SELECT work FROM result GROUP BY work HAVING count(*) > 1)")
            let refused = try Int.fetchOne(database, sql: "SELECT count(*) FROM lateResult")
            let abandoned = try Int.fetchAll(
                database, sql: "SELECT id FROM work WHERE failures >= ?", arguments: [Self.maximumFailures])
            return Verdict(
                rows: rows, byWorker: counts.map { .init(worker: $0[0], rows: $0[1]) }, doneTwice: repeated ?? 0,
                refused: refused ?? 0, abandoned: abandoned, seconds: (seconds * 10).rounded() / 10)
        }
    }
}

/// The result of a run.
struct Verdict: Report.Event {
    struct Share: Codable, Sendable {
        var worker: Int
        var rows: Int
    }

    var event = "verdict"
    var rows: Int
    var byWorker: [Share]
    /// The number of rows that were processed more than once.
    var doneTwice: Int
    var refused: Int
    var abandoned: [Int]
    var seconds: Double

    func passed(badRow: Int?) -> Bool {
        doneTwice == 0 && abandoned.allSatisfy { $0 == badRow }
            && byWorker.map(\.rows).reduce(0, +) + abandoned.count == rows
    }

    var description: String {
        byWorker.map { "worker \($0.worker) processed \($0.rows) rows\n" }.joined()
            + abandoned.map { "row \($0) was abandoned\n" }.joined()
            + "\(rows) rows in \(seconds) s, \(doneTwice) of them more than once; \(refused) late results were rejected by fencing"
    }
}
