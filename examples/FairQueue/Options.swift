import ArgumentParser
import ZooKeeper
import _ZooKeeperToolArguments

/// The command-line options.
struct Options: ParsableArguments {
    @Option(
        help: .init(
            "Connect to these servers instead of starting a temporary one.",
            valueName: "host:port,...[/chroot]"
        )
    )
    var servers: String?

    @Flag(help: "Start a temporary ensemble of three servers instead of a single server.")
    var ensemble = false

    @Option(help: "The number of workers. Each has its own session.")
    var workers = 6

    @Option(help: "The number of times each worker acquires the lock.")
    var rounds = 3

    @Option(
        help: .init(
            "How long a worker holds the lock, such as 300ms, 2s or 0 (default: 300ms).", valueName: "duration"),
        transform: Duration.init(argument:)
    )
    var hold = Duration.milliseconds(300)

    @Option(help: "The path of the lock.")
    var path = "/fair-queue/demo"

    @Option(
        help: .init(
            "The session timeout of each worker (default: 3s; 6s with --ensemble; 2s with --partition; 12s with --servers).",
            valueName: "duration"
        ),
        transform: Duration.init(argument:)
    )
    var sessionTimeout: Duration?

    @Option(
        help: .init(
            "The tickTime of --servers, used to calculate the time limit for crash recovery (default: 2s).",
            valueName: "duration"
        ),
        transform: Duration.init(argument:)
    )
    var tickTime: Duration?

    @Flag(help: "Run worker 1 in a separate process, and kill -9 it while it holds the lock.")
    var crash = false

    @Flag(help: "With --crash, give that worker a session file, so that its lock is freed without a timeout.")
    var sessionFile = false

    @Flag(help: "Kill -9 the leader of the ensemble in the middle of the run (implies --ensemble).")
    var killLeader = false

    @Flag(
        help: .init(
            "Partition worker 1's server, a follower, from the others while the worker holds the lock (implies --ensemble).",
            discussion: """
                The worker holds the lock until it is notified to stop, which happens before the leader expires its \
                session. After the partition heals, it takes its remaining turns. The interrupted turn counts as taken.
                """
        )
    )
    var partition = false

    @Flag(help: "Print one JSON object per line.")
    var json = false

    mutating func validate() throws {
        func require(_ condition: Bool, _ message: String) throws {
            guard condition else { throw ValidationError(message) }
        }
        try require((1...500).contains(workers), "--workers \(workers): must be from 1 to 500")
        try require((1...100_000).contains(rounds), "--rounds \(rounds): must be from 1 to 100000")
        try require(hold <= .seconds(3600), "--hold \(hold.brief): must be at most an hour")
        try require(crash || !sessionFile, "--session-file needs --crash")
        try require(
            !crash || workers >= 2, "--crash needs a second worker to acquire the lock next; use --workers 2 or more")
        try require(
            servers == nil || !ensemble, "--ensemble starts its own servers, so it cannot be combined with --servers")
        try require(
            servers == nil || !killLeader,
            "--kill-leader only kills temporary servers, so it cannot be combined with --servers")
        try require(
            !crash || !killLeader, "--kill-leader cannot be combined with --crash; measure one fault at a time")
        try require(
            !killLeader || hold * (workers * rounds / 2) >= Self.minimumHalfDuration,
            "--kill-leader: the run is too short; half of it must last at least \(Self.minimumHalfDuration.brief), "
                + "so increase --hold or --rounds"
        )
        try validatePartition(require)
        try require(tickTime == nil || servers != nil, "--tick-time requires --servers")
        if let tickTime { try require(tickTime > .zero, "--tick-time 0: must be greater than zero") }
        if let sessionTimeout {
            try require(
                sessionTimeout >= .seconds(1) && sessionTimeout <= .seconds(600),
                "--session-timeout \(sessionTimeout.brief): must be from 1 second to 10 minutes"
            )
        }
        do {
            try require(try NodePath(path) != .root, "--path /: the root cannot be a lock; use a path such as /demo")
        } catch let error as ZooKeeperError {
            throw ValidationError("--path '\(path)': \(error.detail)")
        }
    }

    private func validatePartition(_ require: (Bool, String) throws -> Void) throws {
        guard partition else { return }
        try require(
            servers == nil, "--partition only isolates temporary servers, so it cannot be combined with --servers")
        try require(!crash, "--partition cannot be combined with --crash; measure one fault at a time")
        try require(!killLeader, "--partition cannot be combined with --kill-leader; measure one fault at a time")
        try require(workers >= 2, "--partition needs a second worker to acquire the lock next; use --workers 2 or more")
        if let sessionTimeout {
            try require(
                Partition.sessionTimeouts.contains(sessionTimeout),
                "--partition --session-timeout \(sessionTimeout.brief): must be from "
                    + "\(Partition.sessionTimeouts.lowerBound.brief) to \(Partition.sessionTimeouts.upperBound.brief), "
                    + "so that the session expires before the servers detect the partition"
            )
        }
    }

    /// The minimum duration of half a run, which leaves time to observe both the leader's death and the recovery.
    private static let minimumHalfDuration = Duration.milliseconds(200)

    var plan: Plan {
        // Inject faults halfway through, so that the run shows the behaviour both before and after them.
        Plan(
            workers: workers,
            rounds: rounds,
            hold: hold,
            path: path,
            crashRound: crash ? (rounds + 1) / 2 : nil,
            usesSessionFile: sessionFile,
            leaderKillTurn: killLeader ? (workers * rounds + 1) / 2 : nil,
            partitionRound: partition ? (rounds + 1) / 2 : nil
        )
    }

    var chosenServers: Servers {
        if partition { return .partitionable }
        guard let servers else { return ensemble || killLeader ? .ensemble : .embedded }
        return .given(connectString: servers, tickTime: tickTime ?? Servers.defaultTickTime)
    }
}
