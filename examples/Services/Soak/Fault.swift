import ArgumentParser

/// A kind of fault. Faults in the same group run one at a time, and faults in different groups can overlap.
enum Fault: String, Codable, CaseIterable, ExpressibleByArgument {
    case killLeader = "kill-leader"
    case killFollower = "kill-follower"
    case killTwo = "kill-two"
    case freezeLeader = "freeze-leader"
    case freezeFollower = "freeze-follower"
    case freezeTwo = "freeze-two"
    case cutOffLeader = "cut-off-leader"
    case cutOffFollower = "cut-off-follower"
    case deafFollower = "deaf-follower"
    case latePeers = "late-peers"
    case rollingRestart = "rolling-restart"

    case rejoinEmpty = "rejoin-empty"
    case closeConnections = "close-connections"
    case silence = "silence"
    case halfSilence = "half-silence"
    case lateness = "lateness"
    case refusal = "refusal"
    case changeAddresses = "change-addresses"

    case killWorker = "kill-worker"
    case stopWorker = "stop-worker"
    case hangWorker = "hang-worker"

    case shutDownWorker = "shut-down-worker"
    case cancelWorker = "cancel-worker"

    /// What a fault affects.
    enum Group: CaseIterable {
        case servers, connections, workers, shutdowns
    }

    var group: Group {
        switch self {
        case .killLeader, .killFollower, .killTwo, .freezeLeader, .freezeFollower, .freezeTwo, .cutOffLeader,
            .cutOffFollower, .deafFollower, .latePeers, .rollingRestart, .rejoinEmpty:
            .servers
        case .closeConnections, .silence, .halfSilence, .lateness, .refusal, .changeAddresses: .connections
        case .killWorker, .stopWorker, .hangWorker: .workers
        case .shutDownWorker, .cancelWorker: .shutdowns
        }
    }

    /// How a fault that a holder can survive affects the clients.
    enum Effect {
        /// One server stops responding to writes, but its connections stay open.
        case stallsServer
        /// The connections to one server are closed.
        case disconnects
        /// No server commits for a while.
        case pausesEnsemble
    }

    /// The effect, or `nil` if holders are not promised to survive the fault. A slow server is no reason to fail over,
    /// a rolling restart leaves no time between reconnections, and sending a snapshot can saturate a small machine.
    var effect: Effect? {
        switch self {
        case .freezeFollower, .cutOffFollower, .deafFollower, .silence, .halfSilence, .changeAddresses: .stallsServer
        case .killFollower, .closeConnections, .refusal: .disconnects
        case .killLeader, .freezeLeader, .freezeTwo, .cutOffLeader: .pausesEnsemble
        case .killTwo, .latePeers, .lateness, .rollingRestart, .rejoinEmpty: nil
        case .killWorker, .stopWorker, .hangWorker, .shutDownWorker, .cancelWorker: nil
        }
    }

    var silencesLeader: Bool { self == .freezeLeader || self == .cutOffLeader }

    /// Whether the fault has a duration, as opposed to being a single event.
    var hasDuration: Bool {
        ![.rollingRestart, .rejoinEmpty, .closeConnections, .changeAddresses, .killWorker].contains(self)
            && group != .shutdowns
    }

    var text: String {
        switch self {
        case .killLeader: "the leader is killed and later restarted"
        case .killFollower: "a follower is killed and later restarted"
        case .killTwo: "two of three servers are killed and later restarted"
        case .freezeLeader: "the leader is frozen but still accepts connections"
        case .freezeFollower: "a follower is frozen but still accepts connections"
        case .freezeTwo: "two of three servers are frozen but still accept connections"
        case .cutOffLeader: "the leader is partitioned from the other servers but keeps serving clients"
        case .cutOffFollower: "a follower is partitioned from the other servers but keeps serving clients"
        case .deafFollower: "traffic from the leader to a follower is blocked"
        case .latePeers: "traffic from the leader to a follower is delayed"
        case .rollingRestart: "the servers are restarted one at a time"
        case .rejoinEmpty: "a follower loses its data, and rejoins with a snapshot from the leader"
        case .closeConnections: "the connections to a server are closed"
        case .silence: "traffic between a server and its clients is blocked"
        case .halfSilence: "traffic from a server to its clients is blocked"
        case .lateness: "traffic between a server and its clients is delayed"
        case .refusal: "a server's connections are closed, and new ones are refused"
        case .changeAddresses: "a server's name gets a new address, and the old one stops responding"
        case .killWorker: "a worker is killed, and another one starts"
        case .stopWorker: "a worker is suspended"
        case .hangWorker: "a worker's tasks hang while its client keeps running"
        case .shutDownWorker: "a worker shuts down gracefully, and another one starts"
        case .cancelWorker: "a worker's service group is cancelled, and another worker starts"
        }
    }
}
