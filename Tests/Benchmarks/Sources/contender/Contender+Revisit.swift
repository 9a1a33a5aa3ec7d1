import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Takes each of several free locks once, pauses, and starts again, so that every lock is idle between its uses.
    static func revisit(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let locks = try (0..<(request.locks ?? 1)).map { try client.lock("\(request.path)-\($0)") }
        // Warm up, because the first acquisition creates the lock path.
        for lock in locks { try await lock.withLock { _ in } }
        var times: [Int64] = []
        let begin = ContinuousClock.now
        for _ in 0..<(request.cycles ?? 1) {
            try await Task.sleep(for: .milliseconds(request.pauseMs ?? 0))
            for lock in locks {
                let start = ContinuousClock.now
                try await lock.withLock { _ in }
                times.append((ContinuousClock.now - start).nanoseconds)
            }
        }
        return Response(
            grants: times.count, overlaps: 0, outOfOrder: 0, elapsedNs: (ContinuousClock.now - begin).nanoseconds,
            timesNs: times)
    }
}
