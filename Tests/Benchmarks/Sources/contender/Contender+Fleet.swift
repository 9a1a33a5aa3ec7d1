import ZooKeeper

extension Contender {
    /// Runs tasks on many sessions, each of which makes one call after another, optionally at a fixed total rate.
    ///
    /// The coordinator runs 200 tasks on 50 sessions, without pauses or at 100 calls a second, which leaves a client no
    /// writes to group. It counts writes as the increase of the zxid or of etcd's Raft index, so they include failed
    /// ones. Container cleanup is disabled, and each remaining key path counts as a *deferred* write. Heartbeats are
    /// counted from the server's log and subtracted, because a long session timeout would also hide the sweeps. Rates
    /// and latencies come from one short run, so they vary much more than the counts.
    static func fleet(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let recipe = request.recipe else { return Response(error: "the request has no recipe") }
        let clients = try await sessions.first(request.sessions ?? 1)
        let (tasks, cycles) = (request.tasks ?? 1, request.cycles ?? 1)
        let caller = RecipeCaller(recipe, at: request.path)
        let start = ContinuousClock.now

        @Sendable func run(task: Int) async throws -> [Int64] {
            var times: [Int64] = []
            for number in stride(from: task, to: tasks * cycles, by: tasks) {
                if let rate = request.rate { try await Task.sleep(until: start + .seconds(Double(number) / rate)) }
                let keys =
                    request.keys.map { [$0[number % $0.count]] }
                    ?? (0..<(request.locks ?? 1)).map { "key-\(number)-\($0)" }
                let begin = ContinuousClock.now
                guard try await caller.call(keys, on: clients[task % clients.count]) > 0 else { continue }
                times.append((ContinuousClock.now - begin).nanoseconds)
            }
            return times
        }

        let times: [Int64] = try await withThrowingTaskGroup(of: [Int64].self) { group in
            for task in 0..<tasks { group.addTask { try await run(task: task) } }
            return try await group.reduce(into: []) { $0 += $1 }
        }
        return Response(
            grants: times.count, overlaps: caller.overlaps.load(ordering: .relaxed),
            elapsedNs: (ContinuousClock.now - start).nanoseconds, timesNs: times)
    }
}
