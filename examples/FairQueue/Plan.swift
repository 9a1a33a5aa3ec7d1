/// The parameters of a run.
struct Plan: Equatable, Sendable {
    var workers = 6
    /// The number of times each worker acquires the lock.
    var rounds = 3
    /// How long a worker holds the lock.
    var hold = Duration.milliseconds(300)
    var path = "/fair-queue/demo"
    /// The round in which the first worker is killed while holding the lock, or `nil` for no crash.
    var crashRound: Int?
    /// Whether the killed worker's session is closed through a session file.
    var usesSessionFile = false
    /// The turn during which the ensemble's leader is killed, counted from 1 across all workers, or `nil` for no kill.
    var leaderKillTurn: Int?
    /// The round in which the first worker's follower is partitioned while the worker holds the lock, or `nil` for no
    /// partition.
    var partitionRound: Int?

    /// The worker that runs in a separate process if a crash is planned. It joins the queue first, so that others are
    /// waiting behind it when it is killed.
    static let crashingWorker = 1

    /// The worker whose follower is isolated if a partition is planned. It also joins the queue first.
    static let partitionedWorker = 1

    /// Twice the duration of a full round, plus time for session expiry and leader election.
    var acquireTimeout: Duration { hold * workers * 2 + .seconds(60) }

    /// The expected number of acquisitions. A crashed worker takes no further turns. A partitioned worker takes its
    /// remaining turns later, and its interrupted turn counts because it did acquire the lock.
    var acquisitions: Int {
        workers * rounds - (crashRound.map { rounds - $0 } ?? 0)
    }
}
