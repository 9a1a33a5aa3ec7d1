import Glibc
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Measures the memory and CPU time that idle waiters use. With no waiters, it measures the cost of holding the
    /// locks.
    static func idle(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let clients = try await sessions.first(request.sessions ?? 8)
        let (locks, waiters) = (request.locks ?? 1, request.waiters ?? 0)
        var leases: [Lease] = []
        for number in 0..<locks {
            leases.append(try await clients[number % clients.count].lock("\(request.path)-\(number)").acquire())
        }
        var response = Response(grants: leases.count)
        let before = residentBytes()
        let log = GrantLog(contenders: 1)
        try await withThrowingTaskGroup { group in
            let (entries, entered) = AsyncStream.makeStream(of: Void.self)
            var positions = entries.makeAsyncIterator()
            for number in 0..<waiters {
                // Where there are enough sessions, no holder shares its session with a waiter.
                let lock = try clients[(locks + number) % clients.count].lock("\(request.path)-\(number % locks)")
                group.addTask {
                    let signalEntered = Once { entered.yield() }
                    let lease = try await lock.acquire(onPosition: { _ in signalEntered() })
                    _ = log.mayBegin(limit: waiters)
                    await lease.release()
                }
                // Limit the number of waiters that are entering the queue concurrently.
                if number >= 64 { await positions.next() }
            }
            for _ in 0..<min(64, waiters) { await positions.next() }
            try await Task.sleep(for: .seconds(1))
            response.rssBytes = residentBytes() - before
            let (start, used) = (ContinuousClock.now, cpuTime())
            try await Task.sleep(for: .seconds(request.seconds ?? 5))
            response.idleCpuNs = cpuTime() - used
            response.idleElapsedNs = (ContinuousClock.now - start).nanoseconds
            for lease in leases { await lease.release() }
            try await group.waitForAll()
        }
        // Check that every waiter was eventually granted its lock.
        if log.mayBegin(limit: waiters) { response.error = "some waiters were never granted their lock" }
        response.grants = locks + waiters
        return response
    }

    /// Acquires one lock and holds it until the process exits. Responds as soon as the lock is granted.
    static func take(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let lease = try await client.lock(request.path).acquire()
        await HeldLeases.shared.keep(lease)
        return Response(grants: 1)
    }

    /// Acquires many locks, and holds them until the process exits.
    static func holdMany(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let clients = try await sessions.first(request.sessions ?? 8)
        return try await timeCalls(request.locks ?? 1, tasks: 64) { number in
            let lock = try clients[number % clients.count].lock("\(request.path)/held-\(number)-lock")
            await HeldLeases.shared.keep(try await lock.acquire())
        }
    }

    static func residentBytes() -> Int {
        guard let file = fopen("/proc/self/statm", "r") else { return 0 }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 128)
        guard fgets(&line, 128, file) != nil else { return 0 }
        let fields = String(decoding: line.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
            .split(separator: " ")
        return (fields.count > 1 ? Int(fields[1]) ?? 0 : 0) * Int(sysconf(Int32(_SC_PAGESIZE)))
    }

    static func cpuTime() -> Int64 {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}

/// Leases that are held until the process is killed.
private actor HeldLeases {
    static let shared = HeldLeases()
    private var leases: [Lease] = []

    func keep(_ lease: Lease) {
        leases.append(lease)
    }
}
