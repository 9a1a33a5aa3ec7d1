import Glibc
import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

/// A session's use of file descriptors and threads, with either build of the C client. Each test runs in its own
/// process.
@Suite(.runsInOwnProcess) struct ProcessLimitTests {
    @Test func childProcessesInheritNoDescriptor() async {
        await #expect(processExitsWith: .success) {
            try await FakePeer.with(.handshake("accepts a session")) { peer in
                #if NIOTransport
                // SwiftNIO's one epoll descriptor is inheritable, but keeps no connection open.
                if SelectedTransport.isNIO { _ = try NIOEventLoop.shared() }
                #endif
                let before = ProcessLimitTests.inheritable
                let client = try await ProcessLimitTests.connectedSession(to: peer.connectString)
                // The peer's end of the connection is in this process, too.
                let added = ProcessLimitTests.inheritable.subtracting(before)
                #expect(added.filter { ProcessLimitTests.port(of: $0, getsockname) != peer.port } == [])
                await client.close()
            }
        }
    }

    /// Without this timeout, a client that sends no heartbeats would wait for 2/3 of the session timeout.
    @Test func kernelDropsASilentConnectionOnceAnotherServerIsKnown() async {
        await #expect(processExitsWith: .success) {
            try await FakePeer.with(.handshake("accepts a session", timeout: 400_000)) { peer in
                let alone = try await ProcessLimitTests.connectedSession(to: peer.connectString)
                #expect(ProcessLimitTests.userTimeouts(toPort: peer.port) == [0])
                try await waitUntil {
                    // The thread that opened the session may still replace this address with the configured one.
                    alone.keeper.currentSession?.transport.network?.refreshTargets(
                        [ServerTarget("127.0.0.2:1")], pendingNames: [])
                    return ProcessLimitTests.userTimeouts(toPort: peer.port) == [50_000]
                }
                async let closing: Void = alone.close()
                try await FakePeer.with(peer.behaviour) { peer in
                    let other = try await ProcessLimitTests.connectedSession(to: "127.0.0.2:1,\(peer.connectString)")
                    // The transport sets the option on its event loop.
                    try await waitUntil { ProcessLimitTests.userTimeouts(toPort: peer.port) == [50_000] }
                    await other.close()
                }
                await closing
            }
        }
    }

    @Test func kernelTimeoutIsSuspendedOnlyWhileALargeRequestIsPending() async {
        await #expect(processExitsWith: .success) {
            try await TestServer.with { server in
                let servers = "127.0.0.2:1,\(server.connectString)"
                try await ZooKeeperClient.with(.quiet(servers, sessionTimeout: .seconds(8))) { client in
                    // No event reports a change of the option.
                    func waitForTimeout(_ milliseconds: Int32) async throws {
                        try await waitUntil { ProcessLimitTests.userTimeouts(toPort: server.port) == [milliseconds] }
                    }
                    try await waitForTimeout(1000)
                    try server.pause()
                    async let write = client.create("/large", data: [UInt8](repeating: 1, count: 900_000))
                    try await waitForTimeout(0)
                    try server.resume()
                    _ = try await write
                    try await waitForTimeout(1000)
                }
            }
        }
    }

    /// Depending on how many descriptors are free, a different step fails: loading the library, the DNS lookup, the
    /// pipe or the socket.
    @Test func descriptorShortageIsNotBlamedOnTheServer() async {
        await #expect(processExitsWith: .success) {
            await ProcessLimitTests.startTimer()
            var limit = rlimit(rlim_cur: 128, rlim_max: 128)
            try #require(setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0)
            var taken: [Int32] = []
            while case let descriptor = open("/dev/null", O_RDONLY), descriptor >= 0 { taken.append(descriptor) }
            var configuration = ZooKeeperClient.Configuration.quiet("localhost:1")
            configuration.connectTimeout = .seconds(2)
            var shortages = 0
            for descriptor in taken {
                let error = try await #require(throws: ZooKeeperError.self) {
                    try await ZooKeeperClient.connect(configuration)
                }
                guard error.code == .tooManySessions else {
                    // Only an attempt that has reached the network may blame the server.
                    #expect(error.detail.contains("Connection refused"), "\(error)")
                    break
                }
                #expect(error.detail.contains("ulimit -n"), "\(error)")
                shortages += 1
                close(descriptor)
            }
            #expect((2...8).contains(shortages))
        }
    }

    @Test(.enabled(if: !Sanitizer.isOn, "a sanitizer needs threads of its own"))
    func threadShortageThrowsInsteadOfAborting() async {
        await #expect(processExitsWith: .success) {
            let configuration = ZooKeeperClient.Configuration.quiet("127.0.0.1:1")
            let client = try ZooKeeperClient(configuration)
            let session = try await client.keeper.session("test", until: .now + .seconds(60))
            await ThreadLimit.fillCooperativePool()
            try ThreadLimit.impose()

            let error = await #expect(throws: ZooKeeperError.self) { try await ZooKeeperClient.connect(configuration) }
            #expect(error?.code == .tooManySessions && error?.detail.contains("ulimit -u") == true, "\(error as Any)")
            // The C client's own threads are the last ones that a session needs.
            if SelectedTransport.isThreaded {
                await expect(.tooManySessions) {
                    try Session(
                        over: client.keeper.factory.makeTransport(to: [ServerTarget("127.0.0.1:1")]),
                        timeout: .seconds(10),
                        logger: configuration.logger
                    ) { _, _ in }
                }
            }
            // Closing a client is how an application frees threads, so it must not need a new thread.
            await client.close()
            #expect(session.closed.current != nil)
        }
    }

    // MARK: Helpers

    /// Returns a client whose session has completed its handshake.
    private static func connectedSession(to servers: String) async throws -> ZooKeeperClient {
        var configuration = ZooKeeperClient.Configuration.quiet(servers)
        // The peer responds to no request, and a temporary session would be another connection.
        configuration.failsOverEarly = false
        let client = try ZooKeeperClient(configuration)
        let session = try await client.keeper.session("test", until: .now + .seconds(60))
        let isConnected = Promise<Void>()
        let (_, link) = session.observe { if case .connected = $0 { isConnected.resolve(()) } }
        if link != .connected { await isConnected.value() }
        return client
    }

    /// Returns once the timer threads have opened their file descriptors.
    private static func startTimer() async {
        for timers in [TimerThread.shared, .leaseDeadlines] {
            let hasFired = Promise<Void>()
            timers.schedule(at: .now) { hasFired.resolve(()) }
            await hasFired.value()
        }
    }

    private static var inheritable: Set<Int32> { Set((0..<1024).filter { fcntl($0, F_GETFD) == 0 }) }

    private static func userTimeouts(toPort target: Int) -> [Int32] {
        (0..<1024).filter { port(of: $0, getpeername) == target }.map { socket in
            var (limit, length) = (Int32(-1), socklen_t(MemoryLayout<Int32>.size))
            getsockopt(socket, Int32(IPPROTO_TCP), TCP_USER_TIMEOUT, &limit, &length)
            return limit
        }
    }

    static func port(
        of socket: Int32, _ query: (Int32, UnsafeMutablePointer<sockaddr>?, UnsafeMutablePointer<socklen_t>?) -> Int32
    ) -> Int? {
        var (address, length) = (sockaddr_in(), socklen_t(MemoryLayout<sockaddr_in>.size))
        let status = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { query(socket, $0, &length) }
        }
        return status == 0 && address.sin_family == AF_INET ? Int(in_port_t(bigEndian: address.sin_port)) : nil
    }
}
