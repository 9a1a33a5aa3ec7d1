import ArgumentParser
import ExampleSupport
import ZooKeeper

@main
struct Herd: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "herd",
        abstract: "Demonstrates the herd effect by counting the waiters that wake up when a lock is released.",
        discussion: """
            Runs the same queue twice. First, each waiter watches the whole queue, as a naive lock would. Then each \
            waiter watches only its predecessor.
            """
    )

    @Option(help: "The number of waiters. Each has its own session.")
    var waiters = 100

    @Option(help: "Existing ZooKeeper servers, such as localhost:2181. (default: a temporary server)")
    var servers: String?

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (2...1000).contains(waiters) else {
            throw ValidationError("--waiters \(waiters): must be between 2 and 1000")
        }
    }

    func run() async throws {
        let waiters = waiters
        let servers = servers
        let report = Report(isJSON: json)
        try await untilInterrupted {
            try await ExampleEnvironment.with(servers: servers) { environment in
                report.showProgress("connecting \(waiters) waiters")
                try await environment.withClients(waiters) { clients in
                    for watched in Queue.Watched.allCases {
                        let queue = try Queue(watched)
                        report.emit(try await queue.run(clients))
                    }
                }
            }
        }
    }
}

extension ExampleEnvironment {
    /// Runs `body` with the given number of clients, and then closes them.
    fileprivate func withClients<R: Sendable>(_ count: Int, _ body: ([ZooKeeperClient]) async throws -> R) async throws
        -> R
    {
        let configuration = try configuration("herd")
        let clients = try (0..<count).map { _ in try ZooKeeperClient(configuration) }
        return try await withThrowingTaskGroup(of: Void.self) { group in
            for client in clients { group.addTask { await client.run() } }
            defer { group.cancelAll() }
            return try await body(clients)
        }
    }
}
