#if Tools && canImport(Glibc)
/// The address at which the other members of an ensemble reach one member.
package struct QuorumAddress: Sendable, Equatable, CustomStringConvertible {
    /// The port that followers use to connect to the leader.
    package var quorumPort: Int
    /// The port that members use to elect a leader.
    package var electionPort: Int

    package init(quorumPort: Int, electionPort: Int) {
        self.quorumPort = quorumPort
        self.electionPort = electionPort
    }

    /// The address in `zoo.cfg` format.
    package var description: String { "127.0.0.1:\(quorumPort):\(electionPort)" }
}

/// The ports on which ensemble members listen for each other. They stay reserved as long as this value exists.
package struct QuorumPorts: Sendable {
    /// Returns the address that member `from` uses to connect to member `to`: either the `direct` address or that of a
    /// proxy in front of it.
    package typealias Route = @Sendable (_ from: Int, _ to: Int, _ direct: QuorumAddress) -> QuorumAddress

    private let reservations: [(quorum: PortReservation, election: PortReservation)]
    private let route: Route

    /// - Throws: `noFreePort`.
    init(members: Int, route: @escaping Route) throws(TestKitError) {
        var reservations: [(PortReservation, PortReservation)] = []
        for _ in 0..<members {
            reservations.append((try .any(), try .any()))
        }
        self.reservations = reservations
        self.route = route
    }

    /// The member numbers.
    private var members: ClosedRange<Int> { 1...reservations.count }

    /// Returns the address that member `from` uses to connect to member `to`.
    func address(from: Int, to: Int) -> QuorumAddress {
        let ports = reservations[to - 1]
        let direct = QuorumAddress(quorumPort: ports.quorum.port, electionPort: ports.election.port)
        // A member listens on the address listed for itself in its configuration, so that entry must be direct.
        return from == to ? direct : route(from, to, direct)
    }

    /// Returns the settings that the given member needs in order to join the ensemble.
    func membership(of member: Int, _ configuration: TestEnsemble.Configuration) -> QuorumMembership {
        var settings = ["initLimit": String(configuration.initLimit), "syncLimit": String(configuration.syncLimit)]
        for other in members {
            settings["server.\(other)"] = address(from: member, to: other).description
        }
        return QuorumMembership(number: member, settings: settings)
    }
}

/// The membership of a server in an ensemble.
struct QuorumMembership: Sendable, Equatable {
    /// The member number, starting from 1, which ZooKeeper calls `myid`.
    let number: Int
    /// The settings that the member needs in addition to those of a standalone server.
    let settings: [String: String]
}
#endif
