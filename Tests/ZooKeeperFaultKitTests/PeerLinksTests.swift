import NIOCore
import TestSupport
import Testing

@testable import ZooKeeperFaultKit
@testable import ZooKeeperTestKit

@Suite(.lightweight) struct PeerLinksTests {
    /// A member that has elected another follower connects to a quorum port that never opens. It starts a new election only
    /// when that connection fails.
    @Test(arguments: [\QuorumAddress.quorumPort, \.electionPort] as [any KeyPath<QuorumAddress, Int> & Sendable])
    func connectionToAMemberThatDoesNotListenIsClosed(port: any KeyPath<QuorumAddress, Int> & Sendable) async throws {
        try await ProxyThread.with { eventLoop in
            let links = try await PeerLinks(members: 2, seed: 0, on: eventLoop)
            let members = try QuorumPorts(members: 2, route: links.route)
            defer { withExtendedLifetime(members) {} }
            let proxied = members.address(from: 1, to: 2)[keyPath: port]
            let received = try? await within(.seconds(120)) {
                try await RawClient.with(proxied) { inbound, _ in
                    try await inbound.reduce(0) { $0 + $1.readableBytes }
                }
            }
            await links.close()
            #expect(received == 0)
        }
    }
}
