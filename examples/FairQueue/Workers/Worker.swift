import ZooKeeper
import ZooKeeperLocks

/// Acquires the lock repeatedly and reports each event.
struct Worker: Codable, Sendable {
    var number: Int
    var rounds: Int
    var hold: Duration
    /// How long the worker waits for the lock before it considers the run stuck.
    var acquireTimeout: Duration
    /// The round in which the worker holds the lock until it is killed.
    var crashRound: Int?
    /// The round in which the worker holds the lock until its lease is lost.
    var partitionRound: Int?

    /// Runs all rounds. If the task is cancelled, the worker releases the lock or leaves the queue, and returns early.
    func run(_ lock: DistributedLock, report: @escaping @Sendable (Event) -> Void) async {
        for round in 1...rounds {
            do {
                try await turn(round, lock, report)
            } catch .cancelled {
                return
            } catch {
                report(Event(worker: number, round: round, instant: .now, kind: .failed("\(error)")))
                return
            }
            if Task.isCancelled { return }
        }
    }

    private func turn(
        _ round: Int,
        _ lock: DistributedLock,
        _ report: @escaping @Sendable (Event) -> Void
    ) async throws(LockError) {
        let requested = ContinuousClock.now
        let lease = try await lock.acquire(timeout: acquireTimeout) { position in
            let place = Place(node: position.node.string, token: position.fencingToken.rawValue)
            report(Event(worker: number, round: round, instant: .now, kind: .queued(place, ahead: position.ahead)))
        }
        let acquired = ContinuousClock.now
        let place = Place(node: lease.node.string, token: lease.fencingToken.rawValue)
        report(
            Event(worker: number, round: round, instant: acquired, kind: .acquired(place, waited: acquired - requested))
        )

        if round == partitionRound { await workUntilLost(lease) } else { await work(untilKilled: round == crashRound) }

        let isHeld = lease.isHeld
        let ended = ContinuousClock.now
        let held = ended - acquired
        let kind: Event.Kind =
            switch (isHeld, round == partitionRound) {
            case (true, _): .released(place, held: held)
            case (false, true): .cancelled(place, held: held)
            case (false, false): .lost(place, held: held)
            }
        report(Event(worker: number, round: round, instant: ended, kind: kind))
        await lease.release()
    }

    /// Works until the lease is lost, like a `withLock` body that runs until it is cancelled.
    private func workUntilLost(_ lease: Lease) async {
        await withTaskGroup { group in
            group.addTask {
                for await event in lease.events {
                    if case .lost = event { return }
                }
            }
            // Let the run continue even if the partition never happens.
            group.addTask { try? await Task.sleep(for: hold + Partition.timeout) }
            await group.next()
            group.cancelAll()
        }
    }

    /// Sleeps for the hold time, or until the task is cancelled.
    private func work(untilKilled: Bool) async {
        // In the crash round, sleep for a day. The process is killed long before then.
        let duration = untilKilled ? .seconds(86_400) : hold
        if duration > .zero { try? await Task.sleep(for: duration) }
    }
}
