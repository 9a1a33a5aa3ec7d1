import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// A trait that starts one server for all tests of a suite.
struct InteropServer: SuiteTrait, TestScoping {
    @TaskLocal static var current: TestServer?
    /// Checks the suite's prerequisites before the server starts.
    var preparation: @Sendable () async throws -> Void
    /// Runs after all tests of the suite have finished.
    var conclusion: @Sendable () throws -> Void = {}

    func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        try await preparation()
        try await TestServer.with { server in
            try await Self.$current.withValue(server) { try await function() }
        }
        try conclusion()
    }

    /// Runs `body` with a client connected to the suite's server.
    static func withClient<R: Sendable>(
        _ body: @Sendable (TestServer, ZooKeeperClient) async throws -> R
    ) async throws -> R {
        let server = try #require(current)
        return try await ZooKeeperClient.with(.quiet(server.connectString)) { client in
            try await body(server, client)
        }
    }
}
