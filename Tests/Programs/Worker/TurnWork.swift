import Glibc
import ZooKeeper
import ZooKeeperLocks

/// Runs tasks that repeatedly acquire a lock and log each turn while holding it.
struct TurnWork: Work {
    private let eventLog: EventLog
    private let tasks: Int
    private let rounds: Int
    private let fairness: DistributedLock.Fairness

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 4 else { return nil }
        eventLog = EventLog(file)
        (tasks, rounds) = (numbers[0], numbers[1])
        // A maximum of 0 consecutive turns selects strict fairness.
        fairness =
            numbers[2] == 0 ? .strict : .perProcess(maxConsecutive: numbers[2], linger: .milliseconds(numbers[3]))
    }

    func run(_ client: ZooKeeperClient) async throws {
        var options = DistributedLock.Options()
        options.fairness = fairness
        let lock = try client.lock("/lock", options: options)
        try await withThrowingTaskGroup { group in
            for _ in 0..<tasks {
                group.addTask {
                    for _ in 0..<rounds {
                        try await lock.withLock { lease in
                            let token = lease.fencingToken
                            eventLog.append("\(getpid()) \(token.rawValue) \(token.turn ?? 0)")
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
    }
}
