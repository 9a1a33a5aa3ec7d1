import ZooKeeper
import ZooKeeperTestKit

extension TestServer {
    /// Runs `body` with a dedicated server and a client configuration whose session timeout is one minute.
    ///
    /// Use this for tests that load the server, restart it or drop its responses, and that must keep their sessions and
    /// leases even on a slow machine. Without a server, a lease stays valid for a third of the session timeout.
    package static func withLongSessions<R>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: (TestServer, ZooKeeperClient.Configuration) async throws -> sending R
    ) async throws -> sending R {
        var configuration = Configuration()
        configuration.additionalSettings["maxSessionTimeout"] = "60000"
        return try await with(configuration) { server in
            var clientConfiguration = ZooKeeperClient.Configuration.quiet(
                server.connectString, sessionTimeout: .seconds(60))
            clientConfiguration.requestTimeout = .seconds(60)
            return try await body(server, clientConfiguration)
        }
    }
}
