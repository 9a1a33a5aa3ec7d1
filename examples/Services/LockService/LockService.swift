import ArgumentParser
import Foundation
import Logging
import ExampleSupport

@main
struct LockService: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "lock-service",
        abstract: "Locks over HTTP, for applications without a ZooKeeper client.",
        discussion: """
            Without a subcommand, runs demo instances until Ctrl-C. `lock-service serve` runs one instance against \
            your own servers. `lock-service load` runs clients while instances are restarted and killed.
            """,
        subcommands: [OpenCommand.self, ServeCommand.self, LoadCommand.self, InstanceCommand.self],
        defaultSubcommand: OpenCommand.self
    )
}

/// Starts demo instances.
struct OpenCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "open", abstract: "Run demo instances until Ctrl-C.")

    @Option(help: "Existing ZooKeeper servers, such as localhost:2181. (default: a temporary server)")
    var servers: String?

    @Option(help: "The number of instances.")
    var instances = 2

    @Option(help: "The port of the first instance. The others use the following ports.")
    var port = 8090

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (1...32).contains(instances) else {
            throw ValidationError("--instances \(instances): must be between 1 and 32")
        }
        guard (0...65535 - instances).contains(port) else {
            throw ValidationError("--port \(port): must be between 0 and \(65535 - instances)")
        }
    }

    private struct Opened: Report.Event {
        var event = "opened"
        var instances: [String]
        var description: String {
            """
            Serving locks at \(instances.joined(separator: " and ")). Press Ctrl-C to stop. Try:
              curl -X POST \(instances[0])/v1/locks/demo/claims -d '{"owner": "me"}'
              curl \(instances[0])/v1/locks/demo
            """
        }
    }

    func run() async throws {
        let report = Report(isJSON: json)
        let servers = servers
        let instances = instances
        let port = port
        try await untilInterrupted {
            try await ExampleEnvironment.with(servers: servers) { environment in
                try await Settings.run(instances, from: port, at: environment) { _, addresses in
                    report.emit(Opened(instances: addresses))
                    try await untilCancelled()
                }
            }
        }
    }
}

extension Settings {
    /// Starts each instance in a child process, and runs `body` once all of them are listening.
    static func run<R: Sendable>(
        _ count: Int, from port: Int, at environment: ExampleEnvironment, logLevel: Logger.Level = .info,
        _ body: @escaping @Sendable (ProcessPool, _ addresses: [String]) async throws -> R
    ) async throws -> R {
        let settings = (0..<count).map { index in
            Settings(
                servers: environment.servers, sessionTimeout: environment.sessionTimeout, host: "127.0.0.1",
                port: port == 0 ? 0 : port + index, logLevel: logLevel, clientVariables: environment.clientVariables)
        }
        return try await ProcessPool.with("instance", settings) { processes, ports in
            try await body(processes, try await processes.addresses(by: ports))
        }
    }
}
