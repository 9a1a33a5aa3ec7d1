import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// Connecting when the DNS server does not respond for some members of the ensemble.
@Suite(.lightweight) struct SlowNameTests {
    /// A fake DNS server. A lookup of a name without a record blocks until the test adds one or ends.
    private final class NameServer: Sendable {
        let queries = Recorder<String>()
        private let state = Locked<(records: [String: [String]], waiting: [Latch], isStopped: Bool)>(([:], [], false))

        /// - Parameter addresses: An empty array for a name that does not exist, or `nil` to make lookups block.
        func set(_ name: String, to addresses: [String]?) {
            let waiting = state.withLock { state in
                state.records[name] = addresses
                return state.waiting
            }
            for latch in waiting { latch.open() }
        }

        func stop() {
            state.withLock { $0.isStopped = true }
            set("", to: nil)
        }

        func resolve(_ server: ConnectString.Server) -> HostResolver.LookupResult {
            let latch = Latch()
            state.withLock { $0.waiting.append(latch) }
            queries.append(server.host)
            while true {
                if let addresses = state.withLock({ $0.isStopped ? [] : $0.records[server.host] }) {
                    return HostResolver.LookupResult(addresses: addresses, failure: addresses.isEmpty ? "unknown" : nil)
                }
                latch.wait()
            }
        }
    }

    /// A placeholder in the initial records for the address of the working server.
    private static let working = "working"

    /// Runs `body` with a keeper for the hosts `a`, `b` and `c`, the fake DNS server, and the address of a working
    /// server.
    ///
    /// - Parameter records: The initial addresses of each host.
    private func withKeeper(
        sessionTimeout: Duration = .seconds(6), connectTimeout: Duration = .seconds(60),
        records: [String: [String]], _ body: (SessionKeeper, NameServer, String) async throws -> Void
    ) async throws {
        let address = try await SharedServer.server.value.connectString
        let names = NameServer()
        defer { names.stop() }
        for (name, addresses) in records {
            names.set(name, to: addresses.map { $0 == Self.working ? address : $0 })
        }
        var configuration = ZooKeeperClient.Configuration.quiet("a:1,b:1,c:1", sessionTimeout: sessionTimeout)
        configuration.connectTimeout = connectTimeout
        let keeper = SessionKeeper(
            configuration, try configuration.validatedConnectString(), environment: .init(resolve: names.resolve))
        await #expect(throws: Never.self) { try await body(keeper, names, address) }
        // The lookups are still blocked, and must not delay this.
        keeper.close()
        await keeper.finished.value()
    }

    @Test func twoSlowNamesDoNotBlockTheThird() async throws {
        try await withKeeper(records: ["b": [Self.working]]) { keeper, _, _ in try await keeper.firstConnection() }
    }

    @Test func lateAddressIsAddedWithoutReconnectingAndUsedAfterALoss() async throws {
        try await withKeeper(sessionTimeout: .seconds(30), records: ["b": [Self.working]]) { keeper, names, _ in
            try await keeper.firstConnection()
            let session = try #require(keeper.currentSession)
            let bridge = try #require(session.transport.network)
            names.set("a", to: ["127.0.0.2:1"])
            try await waitUntil(within: .seconds(60)) { bridge.hosts.contains("127.0.0.2:1") }
            #expect(session.epoch == 1 && session.connectionStatus == .connected)
            let states = keeper.broadcast.states()
            bridge.suspendConnection()
            _ = await first(of: states) { $0 == .suspended }
            #expect(bridge.hosts.first == "127.0.0.2:1")
            bridge.resumeConnection()
        }
    }

    @Test func errorListsPendingLookupsWhenNoNameResolves() async throws {
        try await withKeeper(connectTimeout: .seconds(1), records: [:]) { keeper, names, _ in
            try await waitUntil(within: .seconds(60)) { names.queries.all.count == 3 }
            let error = await #expect(throws: ZooKeeperError.self) { try await keeper.firstConnection() }
            #expect(error?.code == .hostNotFound)
            for name in ["a", "b", "c"] {
                #expect(error?.detail.contains("\(name): the DNS lookup is still pending") == true, "\(error as Any)")
            }
        }
    }

    @Test func errorListsPendingLookupsWhenResolvedServerIsDown() async throws {
        try await withKeeper(connectTimeout: .seconds(1), records: ["a": ["127.0.0.1:1"]]) { keeper, _, _ in
            try await waitUntil(within: .seconds(60)) { keeper.currentSession != nil }
            let error = await #expect(throws: ZooKeeperError.self) { try await keeper.firstConnection() }
            #expect(error?.code == .connectTimedOut)
            #expect(error?.detail.contains("c: the DNS lookup is still pending") == true, "\(error as Any)")
        }
    }

    @Test func missingNameIsRetriedWhileOthersArePending() async throws {
        try await withKeeper(records: ["a": []]) { keeper, names, address in
            try await waitUntil(within: .seconds(60)) {
                keeper.directory.lookups.problems(of: keeper.directory.servers.servers).contains("a: unknown")
            }
            names.set("a", to: [address])
            try await keeper.firstConnection()
        }
    }

    @Test func missingNameIsRetriedWhileConnected() async throws {
        try await withKeeper(sessionTimeout: .seconds(2), records: ["a": [Self.working], "b": [Self.working], "c": []])
        {
            keeper, names, _ in
            try await keeper.firstConnection()
            names.set("c", to: ["127.0.0.2:1"])
            try await waitUntil(within: .seconds(60)) {
                keeper.currentSession?.transport.network?.hosts.contains("127.0.0.2:1") == true
            }
        }
    }

    @Test func movedServerReplacesItsOldAddressWhileConnected() async throws {
        try await withKeeper(sessionTimeout: .seconds(2), records: ["a": [Self.working], "b": ["127.0.0.2:1"]]) {
            keeper, names, address in
            try await keeper.firstConnection()
            names.set("b", to: ["127.0.0.3:1"])
            try await waitUntil(within: .seconds(60)) {
                keeper.currentSession?.transport.network?.hosts == ["127.0.0.3:1", address]
            }
        }
    }

    @Test func movedServerIsFoundWhileOtherNamesArePending() async throws {
        try await withKeeper(records: ["a": ["127.0.0.2:1"]]) { keeper, names, address in
            try await waitUntil(within: .seconds(60)) { keeper.currentSession != nil }
            names.set("a", to: [address])
            try await keeper.firstConnection()
            #expect(names.queries.all.count { $0 == "b" } == 1)
        }
    }

    @Test func probeSessionConnectsWhileOtherNamesArePending() async throws {
        try await withKeeper(sessionTimeout: .seconds(2), records: ["a": [Self.working]]) { keeper, _, _ in
            try await keeper.firstConnection()
            let bridge = try #require(keeper.currentSession?.transport.network)
            let states = keeper.broadcast.states()
            // A session that cannot reach any server is ended only after a temporary session has connected.
            bridge.suspendConnection()
            _ = await first(of: states) { $0 == .expired }
            _ = await first(of: states) { $0 == .connected }
        }
    }

    @Test func updateKeepsTheAddressOfASlowMemberAndAddsLateOnes() async throws {
        try await withKeeper(records: ["a": [Self.working]]) { keeper, names, address in
            try await keeper.firstConnection()
            names.set("a", to: nil)
            names.set("d", to: ["127.0.0.2:1"])
            try await keeper.directory.update(ConnectString("a:1,d:1,e:1"))
            let bridge = try #require(keeper.currentSession?.transport.network)
            #expect(Set(bridge.hosts) == [address, "127.0.0.2:1"])
            // The client no longer uses `b`.
            names.set("b", to: ["127.0.0.4:1"])
            try await waitUntil(within: .seconds(60)) {
                !keeper.directory.lookups.isResolving(.init(host: "b", port: 1))
            }
            names.set("e", to: ["127.0.0.3:1"])
            try await waitUntil(within: .seconds(60)) {
                keeper.currentSession?.transport.network?.hosts.contains("127.0.0.3:1") == true
            }
            #expect(!bridge.hosts.contains("127.0.0.4:1"))
        }
    }

    @Test func updateRescuesAClientWhoseNamesAreAllPending() async throws {
        try await withKeeper(records: ["d": [Self.working]]) { keeper, names, _ in
            try await waitUntil(within: .seconds(60)) { names.queries.all.count == 3 }
            try await keeper.directory.update(ConnectString("d:1"))
            try await keeper.firstConnection()
        }
    }

    @Test func pendingUpdateEndsAtTheTimeout() async throws {
        try await withKeeper(connectTimeout: .seconds(1), records: ["a": [Self.working]]) { keeper, _, _ in
            await expect(.hostNotFound) { try await keeper.directory.update(ConnectString("d:1")) }
            #expect(keeper.directory.servers.servers.count == 3)
        }
    }

    @Test func pendingUpdateEndsOnCancellationAndOnClose() async throws {
        try await withKeeper(records: [:]) { keeper, names, _ in
            let cancelled = Task { try await keeper.directory.update(ConnectString("d:1")) }
            let closed = Task { try await keeper.directory.update(ConnectString("e:1")) }
            try await waitUntil(within: .seconds(60)) { names.queries.all.count == 5 }
            cancelled.cancel()
            await expect(.cancelled) { try await cancelled.value }
            keeper.close()
            await expect(.closed) { try await closed.value }
            await expect(.closed) { try await keeper.firstConnection() }
        }
    }
}
