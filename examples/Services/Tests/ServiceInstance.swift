import Foundation
import Logging
import ServiceLifecycle
import Synchronization
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import lock_service

/// An instance of lock-service in the test's process, with a real HTTP server and an ensemble in memory.
struct ServiceInstance: Sendable {
    let address: String
    let ensemble: MemoryEnsemble
    let client: ZooKeeperClient
    let log: Log
    let group: ServiceGroup
    let running: Task<Void, any Error>

    /// Runs `body` with two instances that share an ensemble.
    static func withTwo(
        sessionTimeout: Duration = .seconds(60), users: [String: String] = [:],
        _ body: (ServiceInstance, ServiceInstance) async throws -> Void
    ) async throws {
        let ensemble = MemoryEnsemble(tickTime: sessionTimeout / 20)
        var settings = Settings(servers: "memory:2181", host: "127.0.0.1", port: 0)
        settings.sessionTimeout = sessionTimeout
        settings.users = users
        let instances = [try await start(settings, on: ensemble), try await start(settings, on: ensemble)]
        do {
            try await eventually("both instances are announced") {
                try await instances[0].client.childrenIfExists(NodePath("/lock-service/instances"))?.count == 2
            }
            try await body(instances[0], instances[1])
        } catch {
            Issue.record(error)
        }
        for instance in instances {
            // Closing the client first loses the locks that are still held, so the shutdown does not wait for them.
            await instance.client.close()
            await instance.group.triggerGracefulShutdown()
            _ = await instance.running.result
        }
    }

    private static func start(_ settings: Settings, on ensemble: MemoryEnsemble) async throws -> ServiceInstance {
        let (client, log) = (try await ensemble.connect(settings.clientConfiguration()), Log())
        let server = Server(
            settings: settings, client: client,
            logger: Logger(label: "lock-service") { _ in Log.Handler(log: log) })
        let (ports, continuation) = AsyncStream.makeStream(of: Int.self)
        let service = ServerService(server: server, ports: continuation)
        let group = ServiceGroup(services: [service], logger: Logger(label: "test"))
        let running = Task { try await group.run() }
        let port = try #require(await ports.first { _ in true })
        return ServiceInstance(
            address: "http://127.0.0.1:\(port)", ensemble: ensemble, client: client, log: log, group: group,
            running: running)
    }

    private struct ServerService: Service {
        let server: Server
        let ports: AsyncStream<Int>.Continuation

        func run() async throws {
            defer { ports.finish() }
            try await server.run(until: []) { ports.yield($0) }
        }
    }

    /// Collects log lines.
    final class Log: Sendable {
        private let recorded = Mutex<[String]>([])

        var lines: [String] { recorded.withLock { $0 } }

        struct Handler: LogHandler {
            let log: Log
            var metadata = Logger.Metadata()
            var logLevel = Logger.Level.info

            subscript(metadataKey key: String) -> Logger.Metadata.Value? {
                get { metadata[key] }
                set { metadata[key] = newValue }
            }

            func log(event: LogEvent) {
                let fields = (event.metadata ?? [:]).map { "\($0.key)=\($0.value)" }.joined(separator: " ")
                log.recorded.withLock { $0.append("\(event.level) \(event.message) \(fields)") }
            }
        }
    }
}

/// Polls until `condition` is true, for state changes that produce no event.
func eventually(_ what: String, within limit: Duration = .seconds(30), _ condition: () async throws -> Bool)
    async throws
{
    let deadline = ContinuousClock.now + limit
    while try await !condition() {
        try #require(ContinuousClock.now < deadline, "timed out waiting until \(what)")
        try await Task.sleep(for: .milliseconds(20))
    }
}
