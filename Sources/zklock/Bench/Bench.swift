import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperMutex
import _ZooKeeperToolArguments

/// The measurements of `zklock bench`. Each one runs for ``duration``.
struct Bench: Sendable {
    /// Never empty.
    let clients: [ZooKeeperClient]
    let duration: Duration
    /// A path that is unique to this run.
    let path: NodePath
    private let progress = ProgressLine()

    /// The number of requests kept in flight during a capacity measurement. If there are more sessions than this, each
    /// session has one.
    private static let requestsInFlight = 256

    init(clients: [ZooKeeperClient], duration: Duration, path: NodePath) {
        self.clients = clients
        self.duration = duration
        self.path = path
    }

    private var writePath: NodePath { path.appending(unchecked: "write") }
    private var free: NodePath { path.appending(unchecked: "free") }
    private var queue: NodePath { path.appending(unchecked: "queue") }

    /// Deletes the znodes created by this run. The lock queues must be empty.
    func cleanUp() async {
        for node in [writePath, free, queue, path] { try? await clients[0].delete(node) }
    }

    // MARK: Latency

    /// Measures the latency of single writes. Call this first, because it creates the znode that ``capacity(for:)``
    /// uses.
    func writes() async throws -> BenchLatency {
        // Persistent parents would remain after the cleanup.
        try await clients[0].ensureExists(path, mode: .container)
        try await clients[0].ensureExists(writePath, mode: .persistent)
        return try await latency(of: .write) { _ = try await clients[0].set(writePath, data: []) }
    }

    func freeLocks() async throws -> BenchLatency {
        let lock = try DistributedLock(free, client: clients[0])
        // The first acquire also creates the path.
        await (try lock.acquire()).release()
        return try await latency(of: .freeLock) { await (try lock.acquire()).release() }
    }

    func handovers() async throws -> BenchLatency {
        let subject = BenchLatency.Subject.handover(sessions: clients.count)
        // Shared by all tasks, but each one updates it only while holding the distributed lock.
        let log = Locked<(released: ContinuousClock.Instant?, times: [Duration])>((nil, []))
        let locks = try clients.map { try DistributedLock(queue, client: $0) }
        let (_, elapsed) = try await repeating(subject.title, tasks: locks.count) { task in
            let lease = try await locks[task].acquire()
            log.withLock { log in
                if let released = log.released { log.times.append(.now - released) }
                log.released = .now
            }
            await lease.release()
        }
        return BenchLatency(subject, times: log.withLock(\.times), elapsed: elapsed)
    }

    private func latency(
        of subject: BenchLatency.Subject, _ body: @escaping @Sendable () async throws -> Void
    ) async throws -> BenchLatency {
        let times = Locked<[Duration]>([])
        let (_, elapsed) = try await repeating(subject.title, tasks: 1) { _ in
            let time = try await ContinuousClock().measure(body)
            times.withLock { $0.append(time) }
        }
        return BenchLatency(subject, times: times.withLock { $0 }, elapsed: elapsed)
    }

    // MARK: Throughput

    /// Measures how many keep-alive requests the servers handle per second: reads for sessions, or quorum writes for
    /// leases.
    func capacity(for subject: BenchCapacity.Subject) async throws -> BenchCapacity {
        let tasks = max(Self.requestsInFlight, clients.count)
        let (count, elapsed) = try await repeating(subject.title, tasks: tasks) { task in
            let client = clients[task % clients.count]
            switch subject {
            case .reads: _ = try await client.exists(writePath)
            case .writes:
                var heartbeat = Transaction()
                heartbeat.check(writePath)
                try await client.commit(heartbeat)
            }
        }
        return BenchCapacity(
            subject: subject, rate: BenchLatency.rate(count, in: elapsed), sessionTimeout: clients[0].sessionTimeout)
    }

    /// Starts `tasks` concurrent tasks, each of which calls `body` in a loop with its task index.
    ///
    /// - Returns: The total number of calls, and the time until the last one finished.
    private func repeating(
        _ title: String, tasks: Int, _ body: @escaping @Sendable (Int) async throws -> Void
    ) async throws -> (count: Int, elapsed: Duration) {
        defer { progress.clear() }
        let start = ContinuousClock.now
        let count = try await withThrowingTaskGroup(of: Int.self) { group in
            for task in 0..<tasks {
                group.addTask {
                    var count = 0
                    while case let elapsed = ContinuousClock.now - start, elapsed < duration {
                        progress.update("\(title): \(Int(elapsed / duration * 100)) %")
                        try await body(task)
                        count += 1
                    }
                    return count
                }
            }
            return try await group.reduce(0, +)
        }
        return (count, .now - start)
    }
}
