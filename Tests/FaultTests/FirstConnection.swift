import TestSupport
import Testing
import ZooKeeperFaultKit
import ZooKeeperTestKit

@testable import ZooKeeper

extension TestServer {
    /// Runs `body` with a proxy in front of this server and a client that uses the proxy's first connection. A busy
    /// server can miss a connection attempt, so the setup is tried up to five times.
    func withFirstConnection(
        _ configuration: ZooKeeperClient.Configuration,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (FaultProxy, ZooKeeperClient) async throws -> Void
    ) async throws {
        var configuration = configuration
        // A delayed response would start a probe, which the proxy counts as another connection.
        configuration.failsOverEarly = false
        for _ in 1...5 {
            let isDone = try await FaultProxy.with(to: self) { proxy in
                try await ZooKeeperClient.with(configuration.with(servers: proxy.connectString)) { client in
                    guard proxy.counters.connections == 1 else { return false }
                    try await body(proxy, client)
                    return true
                }
            }
            if isDone { return }
        }
        Issue.record("the client did not connect on its first attempt in any of five tries")
    }
}
