import ZooKeeper
import ZooKeeperLocks

/// One call of the `demand` workload. Times are in seconds since the start of the workload.
struct ScheduledCall: Codable {
    var due: Double
    var session: Int
    var keys: [String]
    var writes: Bool

    struct Outcome: Codable {
        /// How long after it was due the call started.
        var lag: Double
        var end = 0.0
        var bodies = 0.0
        /// The category of the call's error.
        var category: String?
    }
}

extension Contender {
    /// Starts each of the request's calls when it is due, whether or not the earlier ones have finished.
    static func demand(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let recipe = request.recipe, let calls = request.calls else {
            return Response(error: "the request needs a recipe and calls")
        }
        let clients = try await sessions.first(request.sessions ?? 1)
        let caller = RecipeCaller(recipe, at: request.path)
        let start = ContinuousClock.now
        @Sendable func elapsed() -> Double { (.now - start) / .seconds(1) }

        @Sendable func run(_ call: ScheduledCall) async throws -> ScheduledCall.Outcome {
            var outcome = ScheduledCall.Outcome(lag: elapsed() - call.due)
            do {
                outcome.bodies = try await caller.call(call.keys, writes: call.writes, on: clients[call.session])
            } catch let error as LockError {
                outcome.category = error.category.description
            }
            outcome.end = elapsed()
            return outcome
        }

        var tasks: [Task<ScheduledCall.Outcome, any Error>] = []
        for call in calls {
            if call.due > elapsed() { try await Task.sleep(until: start + .seconds(call.due)) }
            tasks.append(Task.detached { try await run(call) })
        }
        var outcomes: [ScheduledCall.Outcome] = []
        for task in tasks { outcomes.append(try await task.value) }
        return Response(overlaps: caller.overlaps.load(ordering: .relaxed), outcomes: outcomes)
    }
}
