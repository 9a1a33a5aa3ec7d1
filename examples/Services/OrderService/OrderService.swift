import ArgumentParser
import ExampleSupport
import Hummingbird
import Logging
import NIOCore
import ServiceLifecycle
import UnixSignals
import ZooKeeper
import ZooKeeperLocks

@main struct OrderService: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "order-service", abstract: "Run one instance of a shop, until Ctrl-C or SIGTERM.")

    @OptionGroup var environment: EnvironmentOptions

    @Option(help: "The port to listen on, or 0 for any free port.")
    var port: UInt16 = 8080

    @Option(help: "The URL of the payment provider. (default: a stand-in that accepts every payment)")
    var payments: String?

    @Option(help: "The stock of the product in a new database.")
    var pieces: UInt32 = 100

    @Flag(help: "Print one JSON object per line.")
    var json = false

    private struct Started: Report.Event {
        var event = "started"
        var instances: [String]
        var description: String { "Try: curl -i -X PUT \(instances[0])/products/sneaker/orders/1" }
    }

    func run() async throws {
        try await environment.with { environment in
            let store = try Store(environment.openDatabase(), pieces: Int(pieces))
            if environment.hasNewServers { try store.resetTokens() }
            let configuration = try environment.configuration("order-service")
            try await withProvider { try await serve(configuration, store, Payments(url: $0)) }
        }
    }

    private func serve(_ configuration: ZooKeeperClient.Configuration, _ store: Store, _ payments: Payments)
        async throws
    {
        let logger = Logger.errorsOnly("order-service")
        let client = try ZooKeeperClient(configuration)
        let products = try client.keyedLock("/products", options: .init(maximumHold: .seconds(60)))
        let server = server(for: Shop(products: products, store: store, payments: payments).router, logger: logger)
        var term = LeaderElection.Options(maximumTerm: .seconds(60))
        term.revocationGracePeriod = .seconds(5)
        let election = try client.election("/captures", options: term)
        let worker = election.service { CaptureWorker(lease: $0, store: store, payments: payments) }
        let job = try client.schedule("/stock-report", every: .seconds(60)).service { time, _ in
            try await store.recordStock(at: time)
        }
        let group = ServiceGroup(
            services: [client, worker, job, server], gracefulShutdownSignals: [.sigterm, .sigint], logger: logger)
        try await group.run()
    }

    private func server(for router: Router<BasicRequestContext>, logger: Logger) -> some Service {
        Application(
            router: router, configuration: .init(address: .hostname("127.0.0.1", port: Int(port))),
            onServerRunning: { channel in
                let address = "http://127.0.0.1:\(channel.localAddress?.port ?? Int(port))"
                Report(isJSON: json).emit(Started(instances: [address]))
            },
            logger: logger)
    }

    /// Runs `body` with the URL of the payment provider, or else with that of a stand-in in this process.
    private func withProvider(_ body: (String) async throws -> Void) async throws {
        if let payments { return try await body(payments) }
        let (ports, started) = AsyncStream.makeStream(of: Int?.self)
        let router = Router()
        router.post("/:step") { _, _ in HTTPResponse.Status.ok }
        let provider = Application(
            router: router, configuration: .init(address: .hostname("127.0.0.1", port: 0)),
            onServerRunning: { started.yield($0.localAddress?.port) }, logger: .errorsOnly("provider"))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                defer { started.finish() }
                try await provider.run()
            }
            guard case let port?? = await ports.first(where: { _ in true }) else { return try await group.waitForAll() }
            defer { group.cancelAll() }
            try await body("http://127.0.0.1:\(port)")
        }
    }
}
