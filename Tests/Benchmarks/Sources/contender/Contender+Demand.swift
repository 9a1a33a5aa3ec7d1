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
    /// Checks that more calls never complete much less work. Each cell of the report is a process with 20 clients and a
    /// round trip of 50 ms, and counts the bodies that complete in 14 s after a ramp of 4 s. The calls are random with
    /// a fixed seed. In a `-wait` row they have a timeout of 2 s, in a `-try` row they do not wait, and in a `-cancel`
    /// row they are cancelled after 2 s.
    ///
    /// The saturating demand (1×) is calculated, so that a slow recipe cannot lower its own demand. An ideal lock is
    /// occupied for the body plus one round trip. Calls that wait saturate it at that rate, and calls that do not wait
    /// when they keep it 80% busy, according to Erlang's loss model.
    ///
    /// A cell is low below 70% of its row's highest rate, and fails below 50%. The same limits apply to that rate
    /// compared with the ideal one. A read-write lock has no highest rate, because any number of readers can run while
    /// the writers fail, so its cells are compared only with those at a lower demand.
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
