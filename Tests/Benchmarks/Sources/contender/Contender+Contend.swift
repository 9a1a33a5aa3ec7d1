import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Runs tasks that repeatedly compete for one lock over one or more sessions.
    static func contend(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let clients = try await sessions.first(request.sessions ?? 8)
        let (contenders, grants) = (request.contenders ?? 8, request.grants ?? 100)
        let log = GrantLog(contenders: contenders)
        await (try clients[0].lock(request.path).acquire()).release()
        let start = ContinuousClock.now
        try await withThrowingTaskGroup { group in
            for number in 0..<contenders {
                let lock = try clients[number % clients.count].lock(request.path, options: request.options)
                group.addTask {
                    while log.mayBegin(limit: grants) {
                        let entered = ContinuousClock.now
                        let lease = try await lock.acquire()
                        log.granted(lease.fencingToken, to: number, enteredAt: entered)
                        log.recordRelease()
                        await lease.release()
                    }
                }
            }
            try await group.waitForAll()
        }
        return log.response(elapsed: .now - start)
    }

    /// Builds a queue of waiters and then drains it. Each waiter holds the lock for the given number of round trips
    /// before releasing it to the next.
    static func chain(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let clients = try await sessions.first(request.sessions ?? 8)
        let (depth, roundTrips) = (request.depth ?? 10, request.roundTrips ?? 0)
        let log = GrantLog(contenders: depth + 1)
        let isElection = request.recipe?.kind == .election
        let head = try await clients[0].lock(request.path).acquire()
        log.granted(head.fencingToken, to: 0, turn: 0, enteredAt: .now)
        let length = isElection ? try await QueueLength(ofSingleContenderAt: request.path, clients[0]) : nil
        return try await withThrowingTaskGroup { group in
            let (entries, entered) = AsyncStream.makeStream(of: Void.self)
            var positions = entries.makeAsyncIterator()
            for number in 1...depth {
                let client = clients[number % clients.count]
                let lock = try client.lock(request.path)
                group.addTask {
                    let begin = ContinuousClock.now
                    let signalEntered = Once { entered.yield() }
                    let lease =
                        isElection
                        ? try await client.election(request.path).campaign()
                        : try await lock.acquire(onPosition: { _ in signalEntered() })
                    log.granted(lease.fencingToken, to: number, turn: number, enteredAt: begin)
                    for _ in 0..<roundTrips { _ = try await client.exists(lock.path) }
                    log.recordRelease()
                    await lease.release()
                }
                // Enqueue the waiters one at a time so that their order is known.
                if let length { try await length.wait(for: number + 1) } else { await positions.next() }
            }
            try await Task.sleep(for: .milliseconds(request.settleMs ?? 300))
            let start = ContinuousClock.now
            log.recordRelease()
            await head.release()
            try await group.waitForAll()
            return log.response(elapsed: .now - start)
        }
    }
}
