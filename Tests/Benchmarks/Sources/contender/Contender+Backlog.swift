import Glibc
import Synchronization
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Starts bursts of calls for new keys that never leave the client, because it receives no responses.
    ///
    /// With `waiters`, it reports the memory of that many calls. Otherwise, all calls time out. It closes the
    /// client, so the request needs a process of its own.
    static func backlog(_ request: Request, _ sessions: Sessions) async throws -> Response {
        // Rejected calls would lower the averages.
        let client = try await sessions.connect(waitingLimit: .max)
        let backlog = Backlog(try client.keyedLock(request.path))
        await backlog.blockResponses()
        // The client sends the requests of its first 64 calls, and keeps all others until there is a response.
        try await backlog.start(128, timeout: .seconds(600))
        var response = Response()
        if let waiters = request.waiters {
            let before = residentBytes()
            try await backlog.start(waiters, timeout: .seconds(600))
            (response.rssBytes, response.grants) = (residentBytes() - before, waiters)
        } else {
            for _ in 0..<(request.cycles ?? 1) { try await backlog.run(request.tasks ?? 1) }
            response.grants = backlog.timedOut.load(ordering: .relaxed)
        }
        backlog.isBlocking.store(false, ordering: .relaxed)
        await client.close()
        return response
    }
}

private final class Backlog: Sendable {
    private let lock: KeyedLock
    private let started = Atomic(0)
    private let ended = Atomic(0)
    let timedOut = Atomic(0)
    let isBlocking = Atomic(true)

    init(_ lock: KeyedLock) { self.lock = lock }

    /// Blocks the client's I/O thread. Unlike with a paused server, the client stays connected however long this lasts.
    func blockResponses() async {
        await withCheckedContinuation { continuation in
            let block = Once { [self] in
                continuation.resume()
                while isBlocking.load(ordering: .relaxed) { usleep(100_000) }
            }
            Task.detached { [self] in
                while isBlocking.load(ordering: .relaxed) {
                    // The calling task can handle a quick response itself.
                    let lease = try? await lock.acquire("first") { _ in
                        if withUnsafeCurrentTask(body: { $0 == nil }) { block() }
                    }
                    await lease?.release()
                }
            }
        }
    }

    /// Returns once `count` more calls have started. Polling costs the calls less than a notification would.
    func start(_ count: Int, timeout: Duration) async throws {
        let total = started.load(ordering: .relaxed) + count
        for _ in 0..<count { Task.detached { await self.call(timeout: timeout) } }
        while started.load(ordering: .relaxed) < total { try await Task.sleep(for: .milliseconds(250)) }
    }

    /// Returns once `count` more calls have ended.
    func run(_ count: Int) async throws {
        let total = ended.load(ordering: .relaxed) + count
        try await start(count, timeout: .seconds(2))
        while ended.load(ordering: .acquiring) < total { try await Task.sleep(for: .milliseconds(250)) }
    }

    private func call(timeout: Duration) async {
        do {
            try await lock.withLock("key-\(started.add(1, ordering: .relaxed).newValue)", timeout: timeout) { _ in }
        } catch {
            if error.isTimeoutOrRejection { timedOut.add(1, ordering: .relaxed) }
        }
        ended.add(1, ordering: .releasing)
    }
}
