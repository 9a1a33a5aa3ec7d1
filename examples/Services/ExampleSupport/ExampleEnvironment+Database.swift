import Glibc
public import GRDB

extension ExampleEnvironment {
    /// Opens the database. Several processes may open it concurrently.
    ///
    /// - Throws: ``ForeignDatabase`` if the database belongs to another application, or `DatabaseError`, for example if
    ///   the file is not a database.
    public func openDatabase() throws -> DatabasePool {
        var configuration = Configuration()
        // One process writes at a time, and the others wait.
        configuration.busyMode = .timeout(30)
        configuration.prepareDatabase { database in
            // The examples do not need writes to survive a crash of the whole machine.
            try database.execute(sql: "PRAGMA synchronous = NORMAL")
        }
        try checkOwner()
        let pool = try DatabasePool(path: database, configuration: configuration)
        if try pool.read({ try Int.fetchOne($0, sql: "PRAGMA application_id") }) != Self.applicationID {
            try pool.write { database in
                try database.execute(sql: "PRAGMA application_id = \(Self.applicationID)")
            }
        }
        return pool
    }

    /// Checks the file read-only first, because opening it for writing permanently changes its journal mode.
    private func checkOwner() throws {
        guard access(database, F_OK) == 0 else { return }
        var configuration = Configuration()
        configuration.readonly = true
        configuration.busyMode = .timeout(30)
        let isFree = try DatabaseQueue(path: database, configuration: configuration).read { database in
            try Int.fetchOne(database, sql: "PRAGMA application_id") == Self.applicationID
                || Int.fetchOne(database, sql: "SELECT count(*) FROM sqlite_master") == 0
        }
        guard isFree else { throw ForeignDatabase(file: database) }
    }

    /// Identifies databases created by these examples, which drop the tables of the previous run.
    private static let applicationID = 0x5A4C_4B45

    /// The database contains tables of another application.
    public struct ForeignDatabase: Error, CustomStringConvertible {
        /// The SQLite file.
        public var file: String
        public var description: String {
            "\(file) contains another application's tables; pass a new file to --database"
        }
    }
}
