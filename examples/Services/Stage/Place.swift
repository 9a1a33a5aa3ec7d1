public import ArgumentParser
import Foundation
import ZooKeeperTestKit

/// Where an example runs: the servers and the database that all its processes share.
public struct Place: Codable, Sendable {
    /// The ZooKeeper servers, as a client names them.
    public var servers: String
    /// The SQLite file.
    public var database: String
    /// Whether the servers are new, so that their tokens begin anew, too.
    public var hasNewServers: Bool
    /// How long after a crash the servers give a lock to the next one.
    public var sessionTimeout: Duration

    /// The session timeout for servers whose tick is unknown. A session timeout must be at least four ticks, and a
    /// server without a `tickTime` setting has ticks of 3 s.
    public static let defaultSessionTimeout = Duration.seconds(12)

    /// Runs `body` with servers that are up and a directory for the database, and removes afterwards what was made for it.
    ///
    /// - Parameters:
    ///   - servers: Servers of somebody's own; `nil` for one that is thrown away.
    ///   - database: The same for the SQLite file.
    public static func with<R: Sendable>(
        servers: String?, database: String? = nil, _ body: (Place) async throws -> R
    ) async throws -> R {
        let directory = FileManager.default.temporaryDirectory.appending(path: "zookeeper-locks-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let file = database ?? directory.appending(path: "example.sqlite").path
        if let servers {
            return try await body(
                Place(servers: servers, database: file, hasNewServers: false, sessionTimeout: defaultSessionTimeout))
        }
        return try await TestServer.with { server in
            // Short, so that nobody waits long for the locks of a process that was killed.
            let place = Place(
                servers: server.connectString, database: file, hasNewServers: true, sessionTimeout: server.tickTime * 6)
            return try await body(place)
        }
    }
}

/// `--servers` and `--database`.
public struct PlaceOptions: ParsableArguments, Sendable {
    @Option(help: "ZooKeeper servers of your own, such as localhost:2181. (default: one that is thrown away)")
    public var servers: String?

    @Option(
        help:
            "A new SQLite file, which keeps what happened, or that of the last run. (default: one that is thrown away)")
    public var database: String?

    public init() {}

    /// Runs `body` at the place that was asked for; see ``Place/with(servers:database:_:)``.
    public func with<R: Sendable>(_ body: (Place) async throws -> R) async throws -> R {
        try await Place.with(servers: servers, database: database, body)
    }
}
