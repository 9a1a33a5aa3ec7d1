import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Runs tasks on one session that lock a new key or their own in every cycle, or sometimes a hot key that they all share.
    ///
    /// The keys follow `key_name` in `coordinator/workloads.py`.
    static func keys(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let (tasks, cycles, interval) = (request.tasks ?? 1, request.cycles ?? 100, request.hotInterval ?? 10)
        let hotLogs = (0..<(request.hotKeys ?? 0)).map { _ in GrantLog(contenders: tasks) }
        let parent = request.path
        let keyedLock = request.unkeyed == true ? nil : try client.keyedLock(parent)

        @Sendable func withLock(_ key: String, _ body: @Sendable (Lease) -> Void) async throws {
            if let keyedLock { return try await keyedLock.withLock(key) { body($0) } }
            try await client.lock("\(parent)/\(key)").withLock { body($0) }
        }

        @Sendable func run(task: Int) async throws -> [Int64] {
            var times: [Int64] = []
            times.reserveCapacity(cycles)
            for cycle in 0..<cycles {
                let step = task + cycle
                let hot = !hotLogs.isEmpty && step % interval == 0 ? step / interval % hotLogs.count : nil
                let key = hot.map { "hot-\($0)" } ?? "key-\(task * cycles + (request.reusesKeys == true ? 0 : cycle))"
                let start = ContinuousClock.now
                try await withLock(key) { lease in
                    guard let hot else { return }
                    // The log also checks that the key's tokens keep rising when its path is deleted and recreated.
                    hotLogs[hot].granted(lease.fencingToken, to: task, enteredAt: start)
                    hotLogs[hot].recordRelease()
                }
                times.append((ContinuousClock.now - start).nanoseconds)
            }
            return times
        }

        let start = ContinuousClock.now
        let times: [Int64] = try await withThrowingTaskGroup(of: [Int64].self) { group in
            for task in 0..<tasks { group.addTask { try await run(task: task) } }
            return try await group.reduce(into: []) { $0 += $1 }
        }
        let elapsed = ContinuousClock.now - start
        let hotResults = hotLogs.map { $0.response(elapsed: elapsed) }
        return Response(
            grants: times.count, overlaps: hotResults.compactMap(\.overlaps).reduce(0, +),
            outOfOrder: hotResults.compactMap(\.outOfOrder).reduce(0, +), elapsedNs: elapsed.nanoseconds,
            timesNs: times)
    }
}
