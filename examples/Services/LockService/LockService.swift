import ArgumentParser
import Foundation
import Logging
import Stage

@main
struct LockService: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "lock-service",
        abstract: "Locks over HTTP, for programs without a ZooKeeper client.",
        discussion: """
            Without a subcommand it starts instances to play with, until Ctrl-C. `lock-service serve` is one instance, for \
            servers of your own. `lock-service load` has clients take locks while instances are restarted and killed.
            """,
        subcommands: [OpenCommand.self, ServeCommand.self, LoadCommand.self, InstanceCommand.self],
        defaultSubcommand: OpenCommand.self
    )
}

/// Starts instances to play with.
struct OpenCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "open", abstract: "Start instances to play with, until Ctrl-C.")

    @Option(help: "ZooKeeper servers of your own, such as localhost:2181. (default: one that is thrown away)")
    var servers: String?

    @Option(help: "How many instances there are.")
    var instances = 2

    @Option(help: "The port of the first one; the others have the next ones.")
    var port = 8090

    @Flag(help: "Write JSON objects, one a line.")
    var json = false

    func validate() throws {
        guard (1...32).contains(instances) else {
            throw ValidationError("--instances \(instances): name between 1 and 32")
        }
        guard (0...65535 - instances).contains(port) else {
            throw ValidationError("--port \(port): name one up to \(65535 - instances)")
        }
    }

    private struct Opened: Report.Event {
        var event = "opened"
        var instances: [String]
        var description: String {
            """
            Locks at \(instances.joined(separator: " and ")); Ctrl-C ends it. Try:
              curl -X POST \(instances[0])/v1/locks/demo/claims -d '{"owner": "me"}'
              curl \(instances[0])/v1/locks/demo
            """
        }
    }

    func run() async throws {
        let (report, servers, instances, port) = (Report(isJSON: json), servers, instances, port)
        try await untilInterrupted {
            try await Place.with(servers: servers) { place in
                try await Settings.run(instances, from: port, at: place) { _, addresses in
                    report.tell(Opened(instances: addresses))
                    try await untilCancelled()
                }
            }
        }
    }
}

extension Settings {
    /// Starts instances, each a process of its own, and runs `body` once all of them serve.
    static func run<R: Sendable>(
        _ count: Int, from port: Int, at place: Place, logLevel: Logger.Level = .info,
        _ body: @escaping @Sendable (Crew, _ addresses: [String]) async throws -> R
    ) async throws -> R {
        let settings = (0..<count).map { index in
            Settings(
                servers: place.servers, sessionTimeout: place.sessionTimeout, host: "127.0.0.1",
                port: port == 0 ? 0 : port + index, logLevel: logLevel)
        }
        return try await Crew.with("instance", settings) { crew, ports in
            try await body(crew, try await crew.addresses(by: ports))
        }
    }
}
