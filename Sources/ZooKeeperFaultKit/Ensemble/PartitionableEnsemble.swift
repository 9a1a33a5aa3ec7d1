import NIOCore
public import ZooKeeperTestKit

/// An ensemble of real servers whose members communicate through proxies, so that it can be partitioned.
///
/// ```swift
/// try await PartitionableEnsemble.with { partitionable in
///     let follower = try await partitionable.ensemble.followers()[0]
///     // connect to follower.connectString
///     await partitionable.isolate(follower)
///     // the follower keeps serving reads for up to `syncLimit` ticks
///     await partitionable.heal()
/// }
/// ```
///
/// Clients connect directly to the members, so a member that is partitioned from its peers still serves its clients. To
/// inject faults between a client and a member, put a ``FaultProxy`` in front of the member.
///
/// All methods may be called from any task. Each returns once its change has taken effect.
public final class PartitionableEnsemble: Sendable {
    /// The servers. Each can be killed, paused and restarted, as in any test ensemble.
    public let ensemble: TestEnsemble
    private let links: PeerLinks

    private init(_ ensemble: TestEnsemble, _ links: PeerLinks) {
        self.ensemble = ensemble
        self.links = links
    }

    /// Starts an ensemble, runs `body` once all members are serving and connected to each other, and always shuts the
    /// ensemble down afterwards.
    ///
    /// By the time this method returns or throws, all servers have exited, their directories have been removed and the
    /// proxies are closed.
    ///
    /// - Parameters:
    ///   - size: The number of members, 2 to 9.
    ///   - configuration: The configuration of the members. Its `syncLimit` and `tickTime` determine how long a
    ///     partitioned member keeps running before it notices the partition.
    ///   - seed: The random seed for delay jitter.
    ///   - isolation: The actor on which `body` runs.
    ///   - body: The closure that uses the ensemble. Do not use the ensemble or its members after it returns.
    /// - Returns: The value returned by `body`.
    /// - Throws: Any error thrown by `body`, and `TestKitError` or `CancellationError` in the same cases as
    ///   `TestEnsemble.with`.
    public static func with<R>(
        _ size: Int = 3,
        configuration: TestEnsemble.Configuration = .init(),
        seed: UInt64 = 0,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (PartitionableEnsemble) async throws -> sending R
    ) async throws -> sending R {
        // Validate the size first, because proxies are created for every pair of members.
        try configuration.validate(size: size)
        return try await ProxyThread.with { eventLoop in
            let links = try await PeerLinks(members: size, seed: seed, on: eventLoop)
            let result: R
            do {
                result = try await TestEnsemble.with(
                    size, configuration: configuration, environment: nil, route: links.route
                ) {
                    ensemble in
                    try await body(PartitionableEnsemble(ensemble, links))
                }
            } catch {
                await links.close()
                throw error
            }
            await links.close()
            return result
        }
    }

    /// Partitions a member from all others in both directions. No data is delivered, but no connection is closed. Data
    /// sent during the partition is delivered after ``heal()``, as if TCP had retransmitted it.
    public func isolate(_ member: TestServer) async {
        for peer in ensemble.members where peer !== member {
            await freeze(from: member, to: peer)
            await freeze(from: peer, to: member)
        }
    }

    /// Buffers all traffic from `sender` to `receiver` until ``heal()`` is called.
    public func freeze(from sender: TestServer, to receiver: TestServer) async {
        await links.change(from: sender.memberNumber, to: receiver.memberNumber) { await $0.freeze($1) }
    }

    /// Delays all traffic from `sender` to `receiver`. From the leader to a follower, this includes the leader's pings.
    /// From a follower to the leader, it includes the reports of which sessions are active. Pass zero to remove the
    /// delay.
    ///
    /// - Parameters:
    ///   - delay: How long the proxy holds data before forwarding it.
    ///   - jitter: The maximum random amount added to the delay.
    ///   - sender: The member whose packets are delayed.
    ///   - receiver: The member to which the packets are addressed.
    public func delay(
        _ delay: Duration, jitter: Duration = .zero, from sender: TestServer, to receiver: TestServer
    ) async {
        await links.change(from: sender.memberNumber, to: receiver.memberNumber) {
            await $0.delay(delay, jitter: jitter, $1)
        }
    }

    /// Closes all connections between two members, which then reconnect. Returns when the connections are closed.
    public func cut(between member: TestServer, and peer: TestServer) async {
        await links.change(from: member.memberNumber, to: peer.memberNumber) { proxy, _ in await proxy.cut() }
    }

    /// The members' own election ports, and the number of connections that the proxies have open to them.
    var electionConnections: (ports: Set<Int>, proxiedCount: Int) { links.electionConnections }

    /// Clears all faults, so that all members can reach each other without delay.
    public func heal() async {
        await links.clearFaults()
    }
}
