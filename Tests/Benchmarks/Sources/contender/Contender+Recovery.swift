import FoundationEssentials
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Calls several recipes while the coordinator causes a fault. The clients are new, so no earlier fault affects them.
    ///
    /// Three clients with the manual's settings for a service start 300 calls a second, and the fault begins after 4 s.
    /// The only server is stopped, frozen or loses its packets for 3, 7 or 16 s, or the leader of three is killed or
    /// frozen. In the `holding` variants, each client also leads an election, so it does not risk a reconnect for a new
    /// lease.
    ///
    /// A call counts at the time when it was due, and only if it succeeded within 0.25 s, so a backlog that completes
    /// in a burst does not count. The rate is back when every later window of 0.5 s has 90% of the earlier rate. The
    /// recovery counts from the end of a pause, and otherwise from the last client's first reconnect. *Busy but free*
    /// counts the `busy` errors of calls during which no body ran with any of their keys.
    static func recovery(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let recipes = request.recipes, let calls = request.calls, let unixStart = request.start else {
            return Response(error: "the request needs recipes, calls and a start")
        }
        let start = ContinuousClock.now + .seconds(unixStart - Date().timeIntervalSince1970)
        var callers: [String?: RecipeCaller] = [:]
        for (name, recipe) in recipes { callers[name] = RecipeCaller(recipe, at: "\(request.path)/\(name)") }
        let pairs = calls.compactMap { call in callers[call.recipe].map { (call, $0) } }
        guard pairs.count == calls.count else { return Response(error: "a call has an unknown recipe") }

        var clients: [ZooKeeperClient] = []
        var observers: [Task<[Double], Never>] = []
        var leaders: [Task<Int, Never>] = []
        for index in 0..<(request.sessions ?? 1) {
            let client = try await sessions.connect(waitingLimit: 1_000, tick: request.tickMs.map { .milliseconds($0) })
            clients.append(client)
            observers.append(Task { await connections(of: client, since: start) })
            if request.leads == true {
                let election = try client.election("\(request.path)/election-\(index)")
                leaders.append(Task { await lead(election) })
            }
        }

        var response = Response(outcomes: try await outcomes(of: pairs, on: clients, from: start), connections: [])
        response.overlaps = callers.values.reduce(0) { $0 + $1.overlaps.load(ordering: .relaxed) }
        for leader in leaders {
            leader.cancel()
            response.terms = await leader.value + (response.terms ?? 0)
        }
        for client in clients { await client.close() }
        for observer in observers { response.connections?.append(await observer.value) }
        return response
    }

    private static func connections(of client: ZooKeeperClient, since start: ContinuousClock.Instant) async -> [Double]
    {
        var times: [Double] = []
        for await state in client.states where state == .connected { times.append((.now - start) / .seconds(1)) }
        return times
    }

    /// Leads until the task is cancelled, and returns the number of terms.
    private static func lead(_ election: LeaderElection) async -> Int {
        var terms = 0
        try? await election.run { _ in
            terms += 1
            try await Task.sleep(for: .seconds(3600))
        }
        return terms
    }
}
