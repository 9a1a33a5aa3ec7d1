import Foundation
import Hummingbird
import HummingbirdCore
import Logging
import NIOCore
import ServiceLifecycle
import UnixSignals
import ZooKeeper

/// One instance of the service: its HTTP server, its claims, and the order in which they shut down.
struct Server: Sendable {
    var settings: Settings
    var client: ZooKeeperClient
    var logger: Logger

    /// Serves until one of `signals` arrives or the task is cancelled. Either way, this returns only after every lock
    /// has been released or its promised time has passed, and then closes the client.
    ///
    /// - Parameter onStart: Called with the port once the server accepts connections.
    func run(until signals: [UnixSignal], onStart: @escaping @Sendable (Int) -> Void) async throws {
        let name = String(UUID().uuidString.lowercased().prefix(8))
        let store = LockStore(client: client)
        let metrics = ServiceMetrics()
        let manager = ClaimManager(
            instance: name, store: store, limits: settings.limits, metrics: metrics, logger: logger)
        let routes = Routes(
            manager: manager, store: store, metrics: metrics, limits: settings.limits,
            forwarder: Forwarder(store: store, instance: name), users: settings.users)
        var errors = logger
        errors.logLevel = .error
        let application = Application(
            router: routes.router(),
            server: .http1(configuration: .init(additionalChannelHandlers: [DisconnectDetector()])),
            configuration: .init(address: .hostname(settings.host, port: settings.port), backlog: 1024),
            onServerRunning: { channel in
                let port = channel.localAddress?.port ?? settings.port
                Task { await store.register(name, at: settings.advertised ?? "http://\(settings.host):\(port)") }
                onStart(port)
            },
            logger: errors
        )
        // Services shut down in reverse order, so holders can still reach the HTTP server to release their locks. The
        // client is not in the group, because a cancelled group would end its session before all claims have ended.
        let group = ServiceGroup(services: [application, manager], gracefulShutdownSignals: signals, logger: errors)
        do {
            try await group.run()
        } catch {
            await client.close()
            throw error
        }
        await client.close()
    }
}
