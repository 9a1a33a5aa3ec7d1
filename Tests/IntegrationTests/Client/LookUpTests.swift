import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// Slow host name lookups.
@Suite(.lightweight) struct LookUpTests {
    /// A fake resolver that returns the address of each known name only once. A lookup of `slow` blocks until the test
    /// releases it.
    private final class Resolver: Sendable {
        let slowLookupStarted = Promise<Void>()
        let slowLookupGate = Latch()
        let queries = Recorder<String>()
        /// The servers of a transport that takes over an existing session.
        let takeoverTargets = Promise<[ServerTarget]>()

        func keeper(of name: String, _ addresses: [String: String]) throws -> SessionKeeper {
            let lookUp: @Sendable (ConnectString.Server) -> HostResolver.LookupResult = { [self] server in
                let name = server.host
                let address = queries.all.contains(name) ? nil : addresses[name]
                queries.append(name)
                if name == "slow", slowLookupStarted.resolve(()) { slowLookupGate.wait(atMost: .seconds(600)) }
                return HostResolver.LookupResult(addresses: address.map { [$0] } ?? [])
            }
            var configuration = ZooKeeperClient.Configuration.quiet("\(name):1", sessionTimeout: .seconds(30))
            configuration.connectTimeout = .seconds(60)
            var environment = ClientEnvironment(resolve: lookUp)
            environment.makeTransport = { [self] options throws(ZooKeeperError) in
                if options.identity != nil { takeoverTargets.resolve(options.policy.rotation.targets) }
                return try ClientEnvironment().makeTransport(options)
            }
            return SessionKeeper(configuration, try configuration.validatedConnectString(), environment: environment)
        }
    }

    /// Runs `body` with a keeper whose initial server is `name`. The server `slow` never responds, while `first` and
    /// `new` work.
    private func withKeeper(of name: String, _ body: (SessionKeeper, Resolver) async throws -> Void) async throws {
        let server = try await SharedServer.withRoot { try ConnectString($0.servers).servers[0].description }
        try await FakePeer.with(.silent) { peer in
            let resolver = Resolver()
            let keeper = try resolver.keeper(of: name, ["slow": peer.connectString, "first": server, "new": server])
            await #expect(throws: Never.self) { try await body(keeper, resolver) }
            keeper.close()
            await keeper.finished.value()
        }
    }

    @Test func laterOfTwoOverlappingUpdatesWins() async throws {
        try await withKeeper(of: "first") { keeper, resolver in
            try await keeper.firstConnection()
            let earlier = Task { try await keeper.directory.update(ConnectString("slow:1")) }
            await resolver.slowLookupStarted.value()
            try await keeper.directory.update(ConnectString("new:1"))
            resolver.slowLookupGate.open()
            try await earlier.value
            #expect(keeper.directory.servers.servers.map(\.host) == ["new"])
        }
    }

    @Test func openingSessionUsesUpdatedAddresses() async throws {
        try await withKeeper(of: "slow") { keeper, resolver in
            await resolver.slowLookupStarted.value()
            try await keeper.directory.update(ConnectString("new:1"))
            resolver.slowLookupGate.open()
            try await keeper.firstConnection()
        }
    }

    /// Closing the client waits for the extra handle that closes such a session, so that handle must not depend on the
    /// resolver.
    @Test func sessionWithRejectedCredentialClosesWithoutLookup() async throws {
        try await withKeeper(of: "first") { keeper, resolver in
            try await keeper.firstConnection()
            let (session, states) = (try #require(keeper.currentSession), keeper.broadcast.states())
            let credential = Credential(scheme: "nonsense", data: [1])
            session.submit(.authenticate(credential), deadline: .firm(after: .seconds(60))) { _ in }
            _ = await first(of: states) { $0 == .authenticationFailed }
            let targets = try await within(.seconds(60)) { await resolver.takeoverTargets.valueUnlessCancelled() }
            #expect(targets == session.transport.network?.targets)
        }
    }
}
