import GRDB

/// The data that the report summarizes, and a log of the queries that each instance ran.
struct Bookings: Sendable {
    let database: DatabasePool

    static func prepare(_ database: DatabasePool) async throws {
        try await database.write { database in
            try database.execute(
                sql: """
                    DROP TABLE IF EXISTS booking;
                    DROP TABLE IF EXISTS query;
                    DROP TABLE IF EXISTS cached;
                    DROP TABLE IF EXISTS report;
                    CREATE TABLE report (text TEXT NOT NULL);
                    CREATE TABLE booking (id INTEGER PRIMARY KEY, cents INTEGER NOT NULL);
                    CREATE TABLE query (instance INTEGER NOT NULL, isOver INTEGER NOT NULL DEFAULT 0);
                    CREATE TABLE cached (text TEXT NOT NULL, until REAL NOT NULL);
                    WITH RECURSIVE day(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM day WHERE id < 10000)
                    INSERT INTO booking SELECT id, id * 7919 % 10000 FROM day;
                    """)
        }
    }

    /// Adds up all bookings, which takes about as long as `duration`.
    func report(by instance: Int, taking duration: Duration) async throws -> String {
        let query = try await database.write { database in
            try database.execute(sql: "INSERT INTO query (instance) VALUES (?)", arguments: [instance])
            return database.lastInsertedRowID
        }
        var sum = 0
        for part in 0..<10 {
            sum += try await database.read {
                try Int.fetchOne($0, sql: "SELECT sum(cents) FROM booking WHERE id % 10 = ?", arguments: [part]) ?? 0
            }
            try await Task.sleep(for: duration / 10)
        }
        try await database.write {
            try $0.execute(sql: "UPDATE query SET isOver = 1 WHERE rowid = ?", arguments: [query])
        }
        return "10000 bookings, \(sum / 100) euros"
    }

    func publish(_ report: String) async throws {
        try await database.write { try $0.execute(sql: "INSERT INTO report (text) VALUES (?)", arguments: [report]) }
    }

    func publishedReport() async throws -> String? {
        try await database.read { try String.fetchOne($0, sql: "SELECT text FROM report") }
    }

    func count(onlyFinished: Bool) async throws -> Int {
        try await database.read {
            try Int.fetchOne($0, sql: "SELECT count(*) FROM query WHERE isOver >= ?", arguments: [onlyFinished ? 1 : 0])
                ?? 0
        }
    }
}
