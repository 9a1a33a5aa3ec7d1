import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Fills the queue of a read-write lock or a semaphore, and times how long its waiters take to pass.
    static func queue(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let recipe = request.recipe else { return Response(error: "the request has no recipe") }
        let clients = try await sessions.first(request.sessions ?? 8)
        let waiters = request.waiters ?? 1
        let path = "\(request.path)/queue"
        let head =
            if let permits = recipe.permits {
                try await clients[0].semaphore(path, permits: permits).acquire(permits: permits)
            } else {
                try await clients[0].readWriteLock(path).writeLock.acquire()
            }
        let length = try await QueueLength(ofSingleContenderAt: path, clients[0])
        let caller = RecipeCaller(recipe, at: request.path)
        return try await withThrowingTaskGroup(of: Double.self) { group in
            for number in 1...waiters {
                let writes = recipe.kind == .readWrite && number.isMultiple(of: 3)
                group.addTask { try await caller.call(["queue"], writes: writes, on: clients[number % clients.count]) }
                if number.isMultiple(of: 64) || number == waiters { try await length.wait(for: number + 1) }
            }
            // The last waiters may still be listing the queue and setting their watches.
            for client in clients + clients + clients { _ = try await client.exists(path) }
            try await Task.sleep(for: .milliseconds(100))

            let start = ContinuousClock.now
            await head.release()
            let grants = try await group.reduce(0, +)
            return Response(
                grants: Int(grants), overlaps: caller.overlaps.load(ordering: .relaxed),
                elapsedNs: (ContinuousClock.now - start).nanoseconds)
        }
    }
}
