import Locking
import TestSupport
import Testing

@testable import ZooKeeper

/// Host names that take long to look up.
@Suite(.light) struct LookUpTests {
    /// Knows the addresses of some names, and tells each only once. The name `slow` waits for the test.
    private final class Resolver: Sendable {
        let isAsked = Promise<Void>()
        let mayAnswer = Latch()
        let asked = Recorder<String>()

        func keeper(of name: String, _ addresses: [String: String]) throws -> SessionKeeper {
            let lookUp: @Sendable (ConnectString.Server) -> HostResolver.Answer = { [self] server in
                let name = server.host
                let address = asked.all.contains(name) ? nil : addresses[name]
                asked.append(name)
                if name == "slow", isAsked.resolve(()) { mayAnswer.wait(atMost: .seconds(600)) }
                return HostResolver.Answer(addresses: address.map { [$0] } ?? [])
            }
            var configuration = ZooKeeperClient.Configuration.quiet("\(name):1", sessionTimeout: .seconds(30))
            configuration.connectTimeout = .seconds(60)
            return SessionKeeper(configuration, try configuration.checked(), lookUp: lookUp)
        }
    }

    /// Runs `body` with a keeper that begins with the server `name`. `slow` never answers; `first` and `new` do.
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

    @Test func theLaterOfTwoUpdatesWins() async throws {
        try await withKeeper(of: "first") { keeper, resolver in
            try await keeper.firstConnection()
            let earlier = Task { try await keeper.update(ConnectString("slow:1")) }
            await resolver.isAsked.value()
            try await keeper.update(ConnectString("new:1"))
            resolver.mayAnswer.open()
            try await earlier.value
            #expect(keeper.servers.servers.map(\.host) == ["new"])
        }
    }

    @Test func aSessionThatIsBeingOpenedGetsTheAddressesOfAnUpdate() async throws {
        try await withKeeper(of: "slow") { keeper, resolver in
            await resolver.isAsked.value()
            try await keeper.update(ConnectString("new:1"))
            resolver.mayAnswer.open()
            try await keeper.firstConnection()
        }
    }

    /// Closing the client waits for the handle that ends such a session, and must not wait for the resolver.
    @Test func aSessionWithARefusedCredentialIsEndedWithoutALookUp() async throws {
        try await withKeeper(of: "first") { keeper, _ in
            try await keeper.firstConnection()
            let (session, states) = (try #require(keeper.currentSession), keeper.broadcast.states())
            let credential = Credential(scheme: "nonsense", data: [1])
            session.submit(.authenticate(credential), deadline: .now + .seconds(60)) { _ in }
            _ = await first(of: states) { $0 == .authenticationFailed }
            let twin = await keeper.core.withLock(\.farewell)?.value()
            #expect(twin?.carrier.bridge?.endpoint.hosts == session.carrier.bridge?.endpoint.hosts)
        }
    }
}
