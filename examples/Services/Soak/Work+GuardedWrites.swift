import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Work {
    private static let busyLocks = 12

    /// Hands a lock to another task of this worker, which then commits a transaction with the guard of the released
    /// lease. That transaction stands for the write of a task that the first holder has left behind.
    func guardedWrite(_ random: inout SeededGenerator) async throws {
        // Only a lock that no other worker uses is released in a transaction with other locks.
        let path = random.next() % 4 == 0 ? Paths.guarded : Paths.guarded(of: assignment.number)
        let lock = try client.lock(path)
        try await client.ensureExists(Paths.guardedData, mode: .persistent)
        let first = try await lock.acquire()
        // This shows that only the guard can be the reason for a later rejection.
        await write(guardedBy: first, isLate: false)
        let (positions, queued) = AsyncStream.makeStream(of: Void.self)
        async let handover: Void = {
            defer { queued.finish() }
            let second = try await lock.acquire(onPosition: { _ in queued.finish() })
            await write(guardedBy: first, isLate: true)
            await second.release()
        }()
        for await _ in positions {}
        await whileBusy { await first.release() }
        try await handover
        try await Task.sleep(for: .milliseconds(100 + Int(random.next() % 200)))
    }

    /// Runs `body` while the client has enough entries of other locks in flight to group further writes.
    private func whileBusy(_ body: @escaping @Sendable () async -> Void) async {
        await withDiscardingTaskGroup { group in
            for number in 0..<Self.busyLocks {
                group.addTask {
                    try? await client.keyedLock(Paths.busy).withLock("\(assignment.number)-\(number)") { _ in }
                }
            }
            group.addTask { await body() }
        }
    }

    private func write(guardedBy lease: Lease, isLate: Bool) async {
        var isCommitted = true
        do throws(ZooKeeperError) {
            var transaction = Transaction()
            transaction.set(try NodePath(Paths.guardedData), data: Array("\(lease.fencingToken)".utf8))
            _ = try await client.commit(lease.guard(transaction))
        } catch {
            // After any other error, the servers may not have evaluated the guard.
            guard error.code == .noNode else { return }
            isCommitted = false
        }
        journal.write(
            .guardedWrite(
                path: lease.path.string, token: "\(lease.fencingToken)", isLate: isLate, isCommitted: isCommitted))
    }
}
