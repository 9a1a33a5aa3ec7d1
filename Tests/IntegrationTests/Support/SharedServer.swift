import Logging
import TestSupport
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

/// A server shared by all tests that do not disrupt it. Each test uses its own chroot. The server stops when the
/// process exits.
enum SharedServer {
    static let server = Task { try await start() }
    /// Delays container cleanup, which would interfere with tests that compare the state after each step.
    static let containerCheckInterval = Duration.seconds(3600)

    private static func start() async throws -> TestServer {
        let (servers, continuation) = AsyncThrowingStream.makeStream(of: TestServer.self)
        Task {
            do {
                var configuration = TestServer.Configuration()
                // About a hundred tests depend on this server, and they all start at the same time.
                configuration.startTimeout = .seconds(120)
                configuration.containerCheckInterval = containerCheckInterval
                configuration.additionalSettings["maxSessionTimeout"] = "30000"
                // Before Java 18, the server decodes a digest password as ASCII if no locale is set.
                configuration.jvmOptions = ["-Dfile.encoding=UTF-8"]
                try await TestServer.with(configuration) { server in
                    continuation.yield(server)
                    // Suspend until the process exits. The server's watchdog process then cleans up.
                    await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
                }
            } catch {
                continuation.finish(throwing: error)
            }
        }
        for try await server in servers { return server }
        throw CancellationError()
    }

    /// Whether this server version requires the read permission for `exists`.
    static let existsNeedsRead = Task {
        try await withClient { client in
            let node = try NodePath("/unreadable")
            try await client.create(node, acl: [ACL(.write, scheme: "world", id: "anyone")])
            do throws(ZooKeeperError) {
                _ = try await client.exists(node)
                return false
            } catch {
                guard error.code == .notAuthorized else { throw error }
                return true
            }
        }
    }

    private static let roots = Locked(0)

    /// Runs `body` with a configuration whose chroot is a new, empty znode.
    @discardableResult
    static func withRoot<R>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: (ZooKeeperClient.Configuration) async throws -> sending R
    ) async throws -> sending R {
        let server = try await server.value
        let number = roots.withLock { number in
            number += 1
            return number
        }
        let root = try NodePath("/test-\(number)")
        _ = try await ZooKeeperClient.with(.quiet(server.connectString)) { client in
            try await client.create(root)
        }
        // Use a long session timeout so that a test keeps its leases when a busy machine stalls it for seconds.
        return try await body(.quiet(server.connectString + root.string, sessionTimeout: .seconds(30)))
    }

    /// Runs `body` with a client whose chroot is a new, empty znode.
    @discardableResult
    static func withClient<R>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: (ZooKeeperClient) async throws -> sending R
    ) async throws -> sending R {
        try await withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in try await body(client) }
        }
    }
}
