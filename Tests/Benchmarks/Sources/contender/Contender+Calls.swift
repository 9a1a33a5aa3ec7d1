import ZooKeeper
import ZooKeeperLocks

/// The workloads that time a number of independent calls.
extension Contender {
    /// Makes `count` numbered calls, of which each task makes every `tasks`-th.
    static func timeCalls(_ count: Int, tasks: Int, _ call: @escaping @Sendable (Int) async throws -> Void)
        async throws -> Response
    {
        let start = ContinuousClock.now
        try await withThrowingTaskGroup { group in
            for task in 0..<tasks {
                group.addTask { for number in stride(from: task, to: count, by: tasks) { try await call(number) } }
            }
            try await group.waitForAll()
        }
        return Response(grants: count, elapsedNs: (ContinuousClock.now - start).nanoseconds)
    }

    /// Repeatedly acquires and releases one set of free locks.
    static func sets(_ request: Request, _ sessions: Sessions) async throws -> Response {
        guard let recipe = request.recipe else { return Response(error: "the request has no recipe") }
        let client = try await sessions.first(1)[0]
        let caller = RecipeCaller(recipe, at: request.path)
        let keys = (0..<(request.locks ?? 1)).map { "key-\($0)" }
        // The first call creates the paths.
        _ = try await caller.call(keys, on: client)
        var response = try await timeCalls(request.cycles ?? 1, tasks: 1) { _ in
            _ = try await caller.call(keys, on: client)
        }
        response.grants? *= keys.count
        return response
    }

    /// Calls `RunOnce` for different keys, whose results are either all new or all stored.
    static func once(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let tasks = request.tasks ?? 1
        func callAll(computing result: [UInt8]) async throws -> Response {
            try await timeCalls(tasks * (request.cycles ?? 1), tasks: tasks) { number in
                let value = try await client.runOnce("\(request.path)/key-\(number)").value { _ in result }
                guard value == [1] else { throw WrongResult() }
            }
        }
        let response = try await callAll(computing: [1])
        return request.isCached == true ? try await callAll(computing: [2]) : response
    }

    /// Reads, writes, watches or lists the children `0..<count` of the path.
    static func znodes(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let count = request.count ?? 1
        let tasks = request.tasks ?? 1
        let data = [UInt8](repeating: 1, count: 100)
        switch request.operation ?? .reads {
        case .reads:
            return try await timeCalls(count, tasks: tasks) { _ = try await client.get("\(request.path)/\($0)") }
        case .writes:
            return try await timeCalls(count, tasks: tasks) {
                try await client.set("\(request.path)/\($0)", data: data)
            }
        case .watches:
            return try await timeCalls(count, tasks: tasks) { number in
                let path = "\(request.path)/\(number)"
                let watch = try await client.getAndWatch(path).watch
                try await client.set(path, data: data)
                _ = try await watch.event()
            }
        case .listings:
            let listings = 20
            let response = try await timeCalls(listings, tasks: 1) { _ in
                guard try await client.children(request.path).count == count else { throw WrongResult() }
            }
            return Response(grants: count, elapsedNs: response.elapsedNs.map { $0 / Int64(listings) })
        }
    }
}

private struct WrongResult: Error {}
