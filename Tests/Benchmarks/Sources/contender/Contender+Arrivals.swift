import Synchronization
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Locks a new key for each arrival of a fixed schedule, whether or not the earlier calls have finished.
    ///
    /// Call *n* is due *n* / `rate` seconds after the start, and the client starts the due calls every millisecond. A
    /// call's wait and timeout both begin when it is due, so a client that falls behind cannot hide the delay. The
    /// response's `tally` counts only the events between `ramp_seconds` and `seconds`, and before their call's
    /// deadline. Its `failures` exclude timeouts and rejections by the limit on waiting calls.
    ///
    /// The coordinator sets the rate to a multiple of the *capacity*, which it measures before every step: the higher
    /// rate of the `keys` workload with 64 or 512 tasks, as the median of three rounds. Curator blocks a thread, so it
    /// gets the number of threads that reached its capacity. They take the newest call from a queue that drops expired
    /// calls, so its figures include load shedding that Curator does not provide.
    static func arrivals(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let schedule = request.schedule else { return Response(error: "the request has no schedule") }
        let lock = try await sessions.first(1)[0].keyedLock(request.path)
        return Response(tally: try await Arrivals(schedule, lock).run())
    }
}

/// One run of a schedule. Times are in seconds since its start.
final class Arrivals: Sendable {
    struct Schedule: Codable {
        var rate: Double
        var seconds: Double
        var rampSeconds: Double
        var timeoutSeconds: Double
        var bucketUs: Double

        func bucket(of wait: Double) -> Int { Int(wait * 1e6 / bucketUs) }
    }

    /// The events between the end of the ramp and the end of the schedule.
    struct Tally: Codable {
        var arrivals = 0
        var failures = 0
        var longestLagNs = 0
        var waitCounts: [Int]
    }

    private let schedule: Schedule
    private let lock: KeyedLock
    private let start = ContinuousClock.now
    private let finished = Atomic(0)
    private let tally: Mutex<Tally>

    init(_ schedule: Schedule, _ lock: KeyedLock) {
        (self.schedule, self.lock) = (schedule, lock)
        tally = Mutex(Tally(waitCounts: Array(repeating: 0, count: schedule.bucket(of: schedule.timeoutSeconds) + 1)))
    }

    private var elapsed: Double { Double((.now - start).nanoseconds) / 1e9 }

    /// Starts an independent task for each arrival, as a server does, and returns when all have finished.
    func run() async throws -> Tally {
        var started = 0
        repeat {
            let dueCount = Int(min(elapsed, schedule.seconds) * schedule.rate) + 1
            for number in started..<dueCount { Task.detached { await self.call(number) } }
            started = dueCount
            try await Task.sleep(for: .milliseconds(1))
        } while elapsed < schedule.seconds || finished.load(ordering: .acquiring) < started
        return tally.withLock { $0 }
    }

    private func call(_ number: Int) async {
        defer { finished.add(1, ordering: .releasing) }
        let due = Double(number) / schedule.rate
        let lag = record(due) { tally, lag in
            tally.arrivals += 1
            tally.longestLagNs = max(tally.longestLagNs, Int(lag * 1e9))
        }
        let remaining = Int((schedule.timeoutSeconds - lag) * 1e9)
        guard remaining > 0 else { return }
        do {
            try await lock.withLock("key-\(number)", timeout: .nanoseconds(remaining)) { _ in
                _ = record(due) { tally, wait in tally.waitCounts[schedule.bucket(of: wait)] += 1 }
            }
        } catch {
            // `record` ignores an error after the call's deadline. Before it, unavailable servers are a failure.
            let category = (error as? LockError)?.category
            if category != .busy, category != .overloaded { _ = record(due) { tally, _ in tally.failures += 1 } }
        }
    }

    /// Returns the time since a call was due, and passes it to `update` if an event at this time counts.
    private func record(_ due: Double, _ update: (inout Tally, Double) -> Void) -> Double {
        let now = elapsed
        if now >= schedule.rampSeconds, now < schedule.seconds, now - due < schedule.timeoutSeconds {
            tally.withLock { update(&$0, now - due) }
        }
        return now - due
    }
}
