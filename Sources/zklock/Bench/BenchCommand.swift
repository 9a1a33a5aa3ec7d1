import ArgumentParser
import Glibc
import Locking
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

struct BenchCommand: AsyncParsableCommand, CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure how fast locks are on these servers.",
        discussion: """
            The first measurement is of a single write, which all others are compared with. The second is of a free \
            lock: one session takes a lock that nobody else wants and releases it, again and again, which takes as \
            long as two writes. The third is of a hand-over: several sessions queue for one lock, and the time counts \
            from the beginning of a release to the next grant, which takes as long as one. Where it takes much longer, \
            the processors of this machine or of the servers are busy. Do not run this on a busy ensemble.

            Examples:
              zklock bench
              zklock bench --duration 10s --sessions 20
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(help: .init("How long each measurement lasts.", valueName: "duration"), transform: Duration.init(argument:))
    var duration = Duration.seconds(3)

    @Option(help: "How many sessions queue for one lock.")
    var sessions = 4

    @Argument(help: "The path for the locks (default: /zklock-bench).", transform: ConnectionOptions.path)
    var path: NodePath = .root.appending(unchecked: "zklock-bench")

    mutating func validate() throws {
        guard (2...500).contains(sessions) else { throw ValidationError("--sessions \(sessions): choose 2 to 500") }
        guard duration >= .milliseconds(100), duration <= .seconds(600) else {
            throw ValidationError("--duration \(duration.brief): choose 100 ms to 10 minutes")
        }
    }

    /// Below the path that was named, where others may have znodes of the same names.
    private var ownPath: NodePath { path.appending(unchecked: Self.ownName) }
    private static let ownName = "bench-" + String(UInt64.random(in: 0 ... .max), radix: 36)

    func run() async throws {
        // A reader that leaves early, such as `head`, must not end zklock before it has deleted its znodes.
        signal(SIGPIPE, SIG_IGN)
        let configuration = try connection.configuration()
        var clients: [ZooKeeperClient] = []
        let error: (any Error)?
        do {
            for _ in 0..<sessions { clients.append(try await ZooKeeperClient.connect(configuration)) }
            try await measure(clients)
            error = nil
        } catch let failure {
            error = failure
        }
        if let client = clients.first {
            // The queues are empty, so their paths can be deleted.
            // In a task of its own, since this one may be cancelled.
            await Task { [path, ownPath] in
                for name in ["write", "free", "queue"] { try? await client.delete(ownPath.appending(unchecked: name)) }
                try? await client.delete(ownPath)
                if path == .root.appending(unchecked: "zklock-bench") { try? await client.delete(path) }
            }.value
        }
        for client in clients { await client.close() }
        if let error { throw ZklockError("\(error)") }
    }

    /// Takes the measurements, for as long as their results can be written.
    private func measure(_ clients: [ZooKeeperClient]) async throws {
        let writes = try await writing(clients[0])
        guard tell("write a znode", writes),
            tell("take and release a free lock", try await taking(clients[0]), asLongAs: 2, writes)
        else { return }
        _ = tell("hand over, \(sessions) sessions", try await handingOver(clients), asLongAs: 1, writes)
    }

    private struct Times: Sendable {
        /// The shortest first.
        let times: [Duration]
        let elapsed: Duration

        init(_ times: [Duration], elapsed: Duration) {
            self.times = times.sorted()
            self.elapsed = elapsed
        }

        /// - Returns: `nil` if there are no times.
        func percentile(_ share: Int) -> Duration? {
            times.isEmpty ? nil : times[min(times.count - 1, times.count * share / 100)]
        }
    }

    private func writing(_ client: ZooKeeperClient) async throws -> Times {
        let node = ownPath.appending(unchecked: "write")
        try await client.ensureExists(node, mode: .persistent)
        return try await repeating { _ = try await client.set(node, data: []) }
    }

    private func taking(_ client: ZooKeeperClient) async throws -> Times {
        let lock = try DistributedLock(ownPath.appending(unchecked: "free"), client: client)
        // The first acquire also creates the path.
        await (try lock.acquire()).release()
        return try await repeating { await (try lock.acquire()).release() }
    }

    private func repeating(_ body: () async throws -> Void) async throws -> Times {
        var times: [Duration] = []
        let start = ContinuousClock.now
        while ContinuousClock.now - start < duration {
            let begin = ContinuousClock.now
            try await body()
            times.append(.now - begin)
        }
        return Times(times, elapsed: .now - start)
    }

    private func handingOver(_ clients: [ZooKeeperClient]) async throws -> Times {
        let path = ownPath.appending(unchecked: "queue")
        let log = HandOverLog()
        let start = ContinuousClock.now
        try await withThrowingTaskGroup { group in
            for client in clients {
                group.addTask { [duration] in
                    let lock = try DistributedLock(path, client: client)
                    while ContinuousClock.now - start < duration {
                        let lease = try await lock.acquire()
                        log.granted(at: .now)
                        log.released(at: .now)
                        await lease.release()
                    }
                }
            }
            try await group.waitForAll()
        }
        return Times(log.times, elapsed: .now - start)
    }

    /// - Parameter expected: As long as how many writes it should take.
    /// - Returns: Whether more may follow.
    private func tell(_ what: String, _ times: Times, asLongAs expected: Int? = nil, _ writes: Times? = nil) -> Bool {
        guard let median = times.percentile(50), let slowest = times.percentile(99) else {
            Zklock.complain("\(what): not once; choose a longer --duration")
            return true
        }
        let (count, rate) = (times.times.count, Double(times.times.count) * 1000 / times.elapsed.milliseconds)
        var line = "\(what): p50 \(median.brief), p99 \(slowest.brief), \(Int(rate)) a second (\(count) times)"
        if let expected, let write = writes?.percentile(50) {
            let ratio = (median / write * 10).rounded() / 10
            line += "; as long as \(ratio) writes, expected \(expected)"
        }
        return Zklock.show(line + "\n")
    }
}

/// The times from each release to the next grant. Many tasks write here, but only while they hold the lock.
private final class HandOverLog: Sendable {
    private let state = Locked<(released: ContinuousClock.Instant?, times: [Duration])>((nil, []))

    var times: [Duration] { state.withLock { $0.times } }

    func granted(at now: ContinuousClock.Instant) {
        state.withLock { state in
            if let released = state.released { state.times.append(now - released) }
        }
    }

    func released(at now: ContinuousClock.Instant) {
        state.withLock { $0.released = now }
    }
}
