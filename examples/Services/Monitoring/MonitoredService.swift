import ArgumentParser
import CoreMetrics
import ExampleSupport
import Hummingbird
import Logging
import NIOCore
import ZooKeeper

@main struct MonitoredService: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "monitored-service",
        abstract: "Run a service that reports its locks to Prometheus, until Ctrl-C.")

    @Option(help: "Existing ZooKeeper servers, such as localhost:2181. (default: a temporary server)")
    var servers: String?

    @Option(help: "The port to listen on, or 0 for any free port.")
    var port: UInt16 = 8080

    @Flag(help: "Print one JSON object per line.")
    var json = false

    private struct Started: Report.Event {
        var event = "started"
        var instances: [String]
        var servers: String
        var description: String { "Serving \(instances[0])/metrics, with ZooKeeper at \(servers)" }
    }

    func run() async throws {
        // Bootstrap the backend first, because a client keeps the one that was active when it was created.
        let metrics = PrometheusMetrics()
        MetricsSystem.bootstrap(metrics)
        try await untilInterrupted {
            try await ExampleEnvironment.with(servers: servers) { try await serve(in: $0, metrics) }
        }
    }

    private func serve(in environment: ExampleEnvironment, _ metrics: PrometheusMetrics) async throws {
        var configuration = try environment.configuration("shop")
        configuration.logger.logLevel = .info
        let shop = try Shop(ZooKeeperClient(configuration))
        let application = Application(
            router: shop.router(metrics), configuration: .init(address: .hostname("127.0.0.1", port: Int(port))),
            services: try shop.services(),
            onServerRunning: { channel in
                let address = "http://127.0.0.1:\(channel.localAddress?.port ?? Int(port))"
                Report(isJSON: json).emit(Started(instances: [address], servers: environment.servers))
            },
            logger: .errorsOnly("shop"))
        try await application.run()
    }
}
