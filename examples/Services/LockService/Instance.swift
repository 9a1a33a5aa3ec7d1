import ArgumentParser
import Foundation
import Glibc
import Logging
import Stage
import UnixSignals
import ZooKeeper

/// What one instance is told.
struct Settings: Assignment {
    var servers: String
    var sessionTimeout = Place.defaultSessionTimeout
    var host: String
    var port: Int
    /// Where the other instances reach this one; `nil` for the host and the port.
    var advertised: String?
    var users: [String: String] = [:]
    var limits = ClaimDesk.Limits()
    var logLevel = Logger.Level.info

    /// The configuration of the instance's ZooKeeper client.
    var clientConfiguration: ZooKeeperClient.Configuration {
        var configuration = ZooKeeperClient.Configuration(servers: servers)
        configuration.sessionTimeout = sessionTimeout
        // Clients are promised the whole lease and keep their own margin. With a margin here, a lease would be reported
        // as lost, and its lock released, before the promised time.
        configuration.stopMargin = .zero
        configuration.logger = .ofErrors("lock-service")
        return configuration
    }

    /// Serves until one of `signals` arrives.
    ///
    /// - Parameter onStart: Gets the port.
    func serve(signals: [UnixSignal], onStart: @escaping @Sendable (Int) -> Void) async throws {
        var logger = Logger.ofErrors("lock-service")
        logger.logLevel = logLevel
        try await Server(settings: self, client: try ZooKeeperClient(clientConfiguration), logger: logger)
            .run(until: signals, onStart: onStart)
    }
}

/// One instance, as a process that this program starts.
struct InstanceCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(commandName: "instance", shouldDisplay: false)

    @Argument(transform: Settings.init(argument:))
    var settings: Settings

    func run() async throws {
        signal(SIGINT, SIG_IGN)
        endWithParent()
        try await settings.serve(signals: [.sigterm]) { try? tellParent($0) }
    }
}

/// One instance, for a host or a container of its own.
struct ServeCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(commandName: "serve", abstract: "Be one instance of the service.")

    @Option(help: "The ZooKeeper servers, such as zk1:2181,zk2:2181,zk3:2181.")
    var servers: String

    @Option(
        help: "The address to listen on. Others than this machine's own reach it only behind something that speaks TLS."
    )
    var host = "127.0.0.1"

    @Option(help: "The port to listen on.")
    var port = 8090

    @Option(
        help: "Where the other instances reach this one, such as http://10.0.0.7:8090. (default: the host and the port)"
    )
    var advertise: String?

    @Option(help: "A file with a line for each user: the name, a blank, the token. (default: everybody may take locks)")
    var tokens: String?

    func validate() throws {
        guard !["0.0.0.0", "::"].contains(host) || advertise != nil else {
            throw ValidationError("--host \(host): name with --advertise where the other instances reach this one")
        }
    }

    func run() async throws {
        var settings = Settings(servers: servers, host: host, port: port, advertised: advertise)
        if let tokens { settings.users = try users(in: tokens) }
        try await settings.serve(signals: [.sigterm, .sigint]) { port in
            // Unlike `print`, this is not buffered when standard output is a pipe or a file.
            try? FileHandle.standardOutput.write(contentsOf: Data("serves port \(port)\n".utf8))
        }
    }

    private func users(in file: String) throws -> [String: String] {
        var users: [String: String] = [:]
        for line in try String(contentsOfFile: file, encoding: .utf8).split(whereSeparator: \.isNewline) {
            let words = line.split(separator: " ")
            guard words.count == 2, users.updateValue(String(words[0]), forKey: String(words[1])) == nil else {
                throw ValidationError("\(file): each line has a name and a token of its own")
            }
        }
        guard !users.isEmpty else { throw ValidationError("\(file) names nobody") }
        return users
    }
}
