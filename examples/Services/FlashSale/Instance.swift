import ArgumentParser
import Glibc
import Hummingbird
import ExampleSupport
import UnixSignals
import ZooKeeper

/// The configuration of one shop instance.
struct InstanceAssignment: Assignment {
    var sale: Sale
    /// The instance number, starting at 1.
    var number: Int
    /// The port to listen on, or 0 for any free port.
    var port: Int
}

/// Runs one shop instance in a child process, and sends its port to the parent once it is listening.
struct InstanceCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(commandName: "instance", shouldDisplay: false)

    @Argument(transform: InstanceAssignment.init(argument:))
    var assignment: InstanceAssignment

    func run() async throws {
        // Ctrl-C is sent to every foreground process of the terminal. Leave it to the parent.
        signal(SIGINT, SIG_IGN)
        exitWithParent()
        let sale = assignment.sale
        var configuration = try sale.environment.configuration("flash-sale")
        configuration.maximumWaitingCalls = sale.waitingLimit
        let client = try ZooKeeperClient(configuration)
        let shop = Shop(
            sale: sale, instance: assignment.number, client: client,
            store: Store(database: try sale.environment.openDatabase()))
        var application = Application(
            router: router(shop),
            configuration: .init(address: .hostname("127.0.0.1", port: assignment.port), backlog: 4096),
            onServerRunning: { channel in
                if let port = channel.localAddress?.port { try? sendToParent(port) }
            },
            logger: .errorsOnly("flash-sale")
        )
        application.addServices(client)
        try await application.runService(gracefulShutdownSignals: [.sigterm])
    }
}
