import ArgumentParser

/// A kind of fault. Each kind goes on at most once at a time, beside those of the other groups.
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

    case closeConnections = "close-connections"
    case silence = "silence"
    case halfSilence = "half-silence"
    case lateness = "lateness"
    case refusal = "refusal"

    case killWorker = "kill-worker"
    case stopWorker = "stop-worker"

    case shutDownWorker = "shut-down-worker"
    case cancelWorker = "cancel-worker"

    /// What a fault happens to.
    enum Group: CaseIterable {
        case servers, connections, workers, shutdowns
    }

    var group: Group {
        switch self {
        case .killLeader, .killFollower, .killTwo, .freezeLeader, .freezeFollower, .freezeTwo, .cutOffLeader,
            .cutOffFollower, .deafFollower, .latePeers, .rollingRestart:
            .servers
        case .closeConnections, .silence, .halfSilence, .lateness, .refusal: .connections
        case .killWorker, .stopWorker: .workers
        case .shutDownWorker, .cancelWorker: .shutdowns
        }
    }

    /// Whether it goes on for a while, rather than happen at once.
    var lasts: Bool { ![.rollingRestart, .closeConnections, .killWorker].contains(self) && group != .shutdowns }

    var text: String {
        switch self {
        case .killLeader: "the leader is killed, and comes back"
        case .killFollower: "a follower is killed, and comes back"
        case .killTwo: "two of three servers are killed, and come back"
        case .freezeLeader: "the leader stands still, and accepts connections"
        case .freezeFollower: "a follower stands still, and accepts connections"
        case .freezeTwo: "two of three servers stand still, and accept connections"
        case .cutOffLeader: "the leader is cut off from the other servers, and goes on answering"
        case .cutOffFollower: "a follower is cut off from the other servers, and goes on answering"
        case .deafFollower: "a follower hears nothing of the leader, which hears it"
        case .latePeers: "what the leader sends to a follower is late"
        case .rollingRestart: "one server after the other is restarted"
        case .closeConnections: "the connections to a server are closed"
        case .silence: "nothing gets through between clients and a server"
        case .halfSilence: "nothing gets through from a server to its clients"
        case .lateness: "what clients and a server send to each other is late"
        case .refusal: "a server's connections are closed, and new ones refused"
        case .killWorker: "a worker is killed, and another one begins"
        case .stopWorker: "a worker stands still"
        case .shutDownWorker: "a worker shuts down gracefully, and another one starts"
        case .cancelWorker: "a worker's service group is cancelled, and another worker starts"
        }
    }
}
