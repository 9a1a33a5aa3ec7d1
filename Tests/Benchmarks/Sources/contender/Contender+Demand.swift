import ZooKeeper
import ZooKeeperLocks

/// One call of the `demand` or `recovery` workload. Times are in seconds since the start of the workload.
struct ScheduledCall: Codable {
    var due: Double
    var session: Int
    var keys: [String]
    var writes: Bool
    /// The name of one of the request's `recipes`.
    var recipe: String?

    struct Outcome: Codable {
        /// How long after it was due the call started.
        var lag: Double
        var end = 0.0
        var bodies = 0.0
        /// The category of the call's error.
        var category: String?
        /// For a failed call, whether a body ran with one of its keys during the call.
        var wasHeld: Bool?
    }
}

extension Contender {
    static func demand(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let recipe = request.recipe, let calls = request.calls else {
            return Response(error: "the request needs a recipe and calls")
        }
        let clients = try await sessions.first(request.sessions ?? 1)
        let caller = RecipeCaller(recipe, at: request.path)
        let outcomes = try await outcomes(of: calls.map { ($0, caller) }, on: clients, from: .now)
        return Response(overlaps: caller.overlaps.load(ordering: .relaxed), outcomes: outcomes)
    }

    /// Starts each call when it is due, whether or not the earlier ones have finished.
    static func outcomes(
        of calls: [(ScheduledCall, RecipeCaller)], on clients: [ZooKeeperClient], from start: ContinuousClock.Instant
    ) async throws -> [ScheduledCall.Outcome] {
        @Sendable func elapsed() -> Double { (.now - start) / .seconds(1) }

        @Sendable func run(_ call: ScheduledCall, _ caller: RecipeCaller) async throws -> ScheduledCall.Outcome {
            var outcome = ScheduledCall.Outcome(lag: elapsed() - call.due)
            do {
                outcome.bodies = try await caller.call(call.keys, writes: call.writes, on: clients[call.session])
            } catch let error as LockError {
                outcome.category = error.category.description
                outcome.wasHeld = caller.hasHeld(anyOf: call.keys, since: start + .seconds(call.due + outcome.lag))
            }
            outcome.end = elapsed()
            return outcome
        }

        var tasks: [Task<ScheduledCall.Outcome, any Error>] = []
        for (call, caller) in calls {
            if call.due > elapsed() { try await Task.sleep(until: start + .seconds(call.due)) }
            tasks.append(Task.detached { try await run(call, caller) })
        }
        var outcomes: [ScheduledCall.Outcome] = []
        for task in tasks { outcomes.append(try await task.value) }
        return outcomes
    }
}
