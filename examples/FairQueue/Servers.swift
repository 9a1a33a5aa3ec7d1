import ZooKeeperFaultKit
import ZooKeeperTestKit

/// The servers that a run uses.
enum Servers: Sendable {
    /// A temporary server that is removed after the run.
    case embedded
    /// A temporary ensemble that is removed after the run.
    case ensemble
    /// A temporary ensemble whose members can be partitioned from each other and are slow to detect it.
    case partitionable
    /// Existing servers that the user specified.
    case given(connectString: String, tickTime: Duration)

    /// Servers that were started here or are assumed to be running.
    struct Running: Sendable {
        var connectString: String
        var tickTime: Duration
        /// The temporary ensemble, if one was started.
        var ensemble: TestEnsemble?
        /// The same ensemble, if it can be partitioned.
        var partitionable: PartitionableEnsemble?
    }

    /// The number of servers to start for the run.
    var temporaryCount: Int {
        switch self {
        case .embedded: 1
        case .ensemble, .partitionable: 3
        case .given: 0
        }
    }

    /// Starts any temporary servers, runs `body`, and then stops them.
    func with<R: Sendable>(_ body: (Running) async throws -> R) async throws -> R {
        switch self {
        case .embedded:
            try await TestServer.with { server in
                try await body(Running(connectString: server.connectString, tickTime: server.tickTime))
            }
        case .ensemble:
            try await TestEnsemble.with(temporaryCount) { ensemble in
                try await body(
                    Running(
                        connectString: ensemble.connectString,
                        tickTime: ensemble.tickTime,
                        ensemble: ensemble
                    )
                )
            }
        case .partitionable:
            try await PartitionableEnsemble.with(temporaryCount, configuration: Partition.configuration) {
                partitionable in
                let ensemble = partitionable.ensemble
                return try await body(
                    Running(
                        connectString: ensemble.connectString,
                        tickTime: ensemble.tickTime,
                        ensemble: ensemble,
                        partitionable: partitionable
                    )
                )
            }
        case .given(let connectString, let tickTime):
            try await body(Running(connectString: connectString, tickTime: tickTime))
        }
    }

    /// The default session timeout.
    ///
    /// It is short for a single server, so that a crashed worker's session expires quickly. It is longer for an
    /// ensemble, so that sessions survive an election plus one slow, failed attempt to reconnect. It is short for a
    /// partition, so that the session expires before the servers detect the partition. For existing servers, it is the
    /// client's default.
    var sessionTimeout: Duration {
        switch self {
        case .embedded: .seconds(3)
        case .ensemble: .seconds(6)
        case .partitionable: Partition.sessionTimeouts.lowerBound
        case .given: .seconds(12)
        }
    }

    /// The `tickTime` in ZooKeeper's sample configuration.
    static let defaultTickTime = Duration.seconds(2)
}
