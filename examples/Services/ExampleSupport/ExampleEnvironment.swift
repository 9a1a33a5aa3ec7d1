public import ArgumentParser
import Foundation
import ZooKeeperTestKit

/// The ZooKeeper servers and the database that all processes of an example share.
public struct ExampleEnvironment: Codable, Sendable {
    /// The ZooKeeper connect string.
    public var servers: String
    /// The SQLite file.
    public var database: String
    /// Whether the servers were started for this run, in which case fencing tokens start again from a low value.
    public var hasNewServers: Bool
    /// The session timeout, which determines how long a crashed process keeps its locks.
    public var sessionTimeout: Duration
    /// The `ZOOKEEPER_` variables for servers that this run has started, or `nil` to use the process environment.
    ///
    /// Child processes receive this value as an argument, so it must not contain a password.
    public var clientVariables: [String: String]?

    /// The session timeout for the servers of a deployment, which lets a holder survive their elections.
    public static let defaultSessionTimeout = Duration.seconds(12)

    /// Runs `body` with running servers and a database path, and then removes any temporary server and files.
    ///
    /// - Parameters:
    ///   - servers: The connect string of existing servers, or `nil` to start a temporary server.
    ///   - database: The path of the SQLite file, or `nil` to use a temporary file.
    public static func with<R: Sendable>(
        servers: String?, database: String? = nil, _ body: (ExampleEnvironment) async throws -> R
    ) async throws -> R {
        let directory = FileManager.default.temporaryDirectory.appending(path: "zookeeper-locks-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let file = database ?? directory.appending(path: "example.sqlite").path
        if let servers {
            let environment = ExampleEnvironment(
                servers: servers, database: file, hasNewServers: false, sessionTimeout: defaultSessionTimeout)
            // Report an invalid variable once, instead of from every child process.
            _ = try environment.configuration("")
            return try await body(environment)
        }
        return try await TestServer.with { server in
            // Use a short timeout so that the locks of a killed process are released quickly.
            let environment = ExampleEnvironment(
                servers: server.connectString, database: file, hasNewServers: true, sessionTimeout: server.tickTime * 6,
                clientVariables: [:])
            return try await body(environment)
        }
    }
}

/// The `--servers` and `--database` options.
public struct EnvironmentOptions: ParsableArguments, Sendable {
    @Option(
        help: .init(
            "Existing ZooKeeper servers, such as localhost:2181. (default: a temporary server)",
            discussion: "For TLS or SASL, set variables such as ZOOKEEPER_TLS_CA and ZOOKEEPER_SASL_MECHANISM."))
    public var servers: String?

    @Option(
        help:
            "The SQLite file for the results, either new or from a previous run. (default: a temporary file)")
    public var database: String?

    public init() {}

    /// Runs `body` in the environment that the options specify. See ``ExampleEnvironment/with(servers:database:_:)``.
    public func with<R: Sendable>(_ body: (ExampleEnvironment) async throws -> R) async throws -> R {
        try await ExampleEnvironment.with(servers: servers, database: database, body)
    }
}
