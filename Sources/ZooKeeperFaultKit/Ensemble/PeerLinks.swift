import NIOCore
import ZooKeeperTestKit

/// The proxies between the members of an ensemble. Each member reaches every other one through two proxies: one for its
/// quorum port and one for its election port.
final class PeerLinks: Sendable {
    /// An ordered pair of member numbers, which start from 1.
    private struct Link: Hashable {
        /// The member that connects.
        var from: Int
        /// The member that listens.
        var to: Int
    }

    private struct Proxies {
        var quorum: FaultProxy
        var election: FaultProxy

        var both: [FaultProxy] { [quorum, election] }
    }

    private let links: [Link: Proxies]

    /// - Throws: `noFreePort`.
    init(members: Int, seed: UInt64, on eventLoop: any EventLoop) async throws(TestKitError) {
        var links: [Link: Proxies] = [:]
        var seeds = SeededGenerator(seed: seed)
        for from in 1...max(1, members) {
            for to in 1...max(1, members) where to != from {
                let quorum = try await FaultProxy(to: nil, carries: .bytes, seed: seeds.next(), on: eventLoop)
                let election = try await FaultProxy(to: nil, carries: .bytes, seed: seeds.next(), on: eventLoop)
                links[Link(from: from, to: to)] = Proxies(quorum: quorum, election: election)
            }
        }
        self.links = links
    }

    /// A route that points each proxy at its target member and returns the proxies' addresses for the members to use.
    var route: QuorumPorts.Route {
        { [links] from, to, direct in
            guard let proxies = links[Link(from: from, to: to)] else { return direct }
            proxies.quorum.setTarget(.init(host: "127.0.0.1", port: direct.quorumPort))
            let callback = links[Link(from: to, to: from)]?.election.port
            proxies.election.setTarget(.init(host: "127.0.0.1", port: direct.electionPort, callbackPort: callback))
            return QuorumAddress(quorumPort: proxies.quorum.port, electionPort: proxies.election.port)
        }
    }

    /// Applies `change` to the traffic from `sender` to `receiver`, regardless of which member opened the connection.
    func change(
        from sender: Int?, to receiver: Int?, _ change: (FaultProxy, Directions) async -> Void
    ) async {
        guard let sender, let receiver else { return }
        for proxy in links[Link(from: sender, to: receiver)]?.both ?? [] { await change(proxy, .toServer) }
        for proxy in links[Link(from: receiver, to: sender)]?.both ?? [] { await change(proxy, .toClient) }
    }

    /// The members' own election ports, and the number of connections that the proxies have open to them.
    var electionConnections: (ports: Set<Int>, proxiedCount: Int) {
        let proxies = links.values.map(\.election)
        return (Set(proxies.compactMap { $0.target?.port }), proxies.reduce(0) { $0 + $1.counters.openConnections })
    }

    func clearFaults() async {
        for proxies in links.values {
            for proxy in proxies.both { await proxy.pass() }
        }
    }

    func close() async {
        for proxies in links.values {
            for proxy in proxies.both { await proxy.close() }
        }
    }
}
