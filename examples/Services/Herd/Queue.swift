import ExampleSupport
import Synchronization
import ZooKeeper

/// A minimal lock recipe without any failure handling. The contender with the lowest sequence number holds the lock.
struct Queue: Sendable {
    /// What each waiter watches.
    enum Watched: String, CaseIterable, Codable, Sendable {
        /// The list of all contenders.
        case everybody
        /// The contender immediately ahead of it.
        case predecessor
    }

    let watched: Watched
    private let path: NodePath

    init(_ watched: Watched) throws {
        self.watched = watched
        path = try NodePath("/herd/\(watched.rawValue)")
    }

    /// Lets each client hold the lock once, and counts the wake-ups.
    func run(_ clients: [ZooKeeperClient]) async throws -> WakeUps {
        try await clients[0].ensureExists(path)
        // This znode holds the lock until all clients are waiting.
        let gate = try await clients[0].create(path.appending("turn-"), mode: .ephemeralSequential).path
        let tally = Tally(clients.count)
        let (ready, continuation) = AsyncStream.makeStream(of: Void.self)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            for client in clients {
                group.addTask {
                    // End the stream so that the loop below does not wait for a client that failed before it queued.
                    defer { continuation.finish() }
                    try await takeTurn(client, tally) { continuation.yield() }
                }
            }
            var count = 0
            for await _ in ready {
                count += 1
                if count == clients.count { break }
            }
            // Rethrow the first error, which cancels the other tasks.
            if count < clients.count { for try await _ in group {} }
            let start = ContinuousClock.now
            tally.begin()
            try await clients[0].delete(gate)
            try await group.waitForAll()
            return tally.wakeUps(watched, in: .now - start)
        }
    }

    private func takeTurn(_ client: ZooKeeperClient, _ tally: Tally, onWait: () -> Void) async throws {
        let ownNode = try await client.create(path.appending("turn-"), mode: .ephemeralSequential).path
        var isNew = true
        while let watch = try await nextWatch(client, ownNode) {
            if isNew { onWait() }
            isNew = false
            _ = try await watch.event()
            tally.woken()
        }
        tally.released()
        try await client.delete(ownNode)
    }

    /// Returns the watch to wait on, or `nil` if this contender holds the lock.
    private func nextWatch(_ client: ZooKeeperClient, _ ownNode: NodePath) async throws -> Watch? {
        while true {
            let (names, watch) =
                watched == .everybody
                ? try await client.childrenAndWatch(path) : (try await client.children(path), nil)
            // Sequence numbers are padded to ten digits, so they sort correctly as strings.
            guard let previous = names.filter({ $0 < ownNode.name }).max() else { return nil }
            if let watch { return watch }
            let (stat, predecessorWatch) = try await client.existsAndWatch(path.appending(previous))
            if stat != nil { return predecessorWatch }
        }
    }
}

/// Counts the wake-ups caused by each release.
private final class Tally: Sendable {
    private let state: Mutex<(release: Int, wakeUps: [Int], counts: Bool)>

    init(_ waiters: Int) { state = Mutex((0, Array(repeating: 0, count: waiters + 1), false)) }

    func begin() { state.withLock { $0.counts = true } }
    func woken() { state.withLock { if $0.counts { $0.wakeUps[$0.release] += 1 } } }
    func released() { state.withLock { $0.release += 1 } }

    func wakeUps(_ watched: Queue.Watched, in time: Duration) -> WakeUps {
        WakeUps(watched: watched, atEachRelease: state.withLock { $0.wakeUps }.dropLast(), seconds: time / .seconds(1))
    }
}

/// The number of waiters woken by each release.
struct WakeUps: Report.Event {
    var event = "wakeUps"
    var watched: Queue.Watched
    var atEachRelease: [Int]
    var seconds: Double

    init(watched: Queue.Watched, atEachRelease: some Sequence<Int>, seconds: Double) {
        self.watched = watched
        self.atEachRelease = Array(atEachRelease)
        self.seconds = (seconds * 1000).rounded() / 1000
    }

    /// A bar chart with one bar for each tenth of the releases.
    var description: String {
        let title =
            watched == .everybody ? "Each waiter watches the whole queue" : "Each waiter watches its predecessor"
        let total = atEachRelease.reduce(0, +)
        let bars = stride(from: 0, to: atEachRelease.count, by: max(1, atEachRelease.count / 10)).map { begin in
            let slice = atEachRelease[begin..<min(atEachRelease.count, begin + max(1, atEachRelease.count / 10))]
            let mean = Double(slice.reduce(0, +)) / Double(slice.count)
            let length = max(1, Int((mean * 50 / Double(atEachRelease.count)).rounded()))
            let label = "\(begin + 1)"
            return String(repeating: " ", count: max(0, 8 - label.count)) + label + " "
                + String(repeating: "#", count: length) + " \(Int(mean.rounded()))"
        }
        return """
            \(title): \(total) wake-ups for \(atEachRelease.count) releases, in \(seconds) s
             release woken
            \(bars.joined(separator: "\n"))

            """
    }
}
