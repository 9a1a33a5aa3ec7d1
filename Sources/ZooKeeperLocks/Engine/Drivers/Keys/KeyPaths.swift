import Locking
import ZooKeeper

/// Tracks the key paths that one session uses, and deletes them when they are empty.
///
/// A path is deleted in the background after its last contender's znode, so the deletion never delays a handover. If
/// that does not happen, for example because the holder crashed, another session's sweep deletes the path.
final class KeyPaths: Sendable {
    /// The number of paths that a sweep reads at a time. It stops after a round that finds no abandoned path.
    static let sweepRoundSize = 64

    let table = Locked(KeyTable())
    /// Separate from the contenders' writes, because a deletion fails whenever another client has joined the queue.
    private let deletions = GroupCommitDriver(window: 1)
    /// For each keyed lock, the earliest time of its next sweep.
    private let nextSweeps = Locked<[NodePath: ContinuousClock.Instant]>([:])

    /// Records that a contender has left the queue at `path`, and deletes the path if it was the session's last one.
    func leave(_ path: NodePath, hasWaited: Bool, in session: Session, deadline: ContinuousClock.Instant) {
        guard let cleanup = table.withLock({ $0.leave(path, hasWaited: hasWaited) }) else { return }
        // Without this, a short-lived process would close its session before the path is deleted.
        let (observer, _) = session.observe(delaysShutdown: true) { _ in }
        let complete: @Sendable (_ isContended: Bool) -> Void = { [self] isContended in
            table.withLock { table in
                table.completeCleanup(path)
                if isContended { table.recordContention(path) }
            }
            session.removeObserver(observer)
        }
        switch cleanup {
        case .delete:
            deletions.submit(QueueWrite(path: path, kind: .deletePath), in: session, deadline: deadline) { result in
                if case .failure(let failure) = result { complete(failure.code == .notEmpty) } else { complete(false) }
            }
        case .inspect: deleteIfEmpty(path, in: session, deadline: deadline) { _ in complete(false) }
        }
    }

    private func deleteIfEmpty(
        _ path: NodePath, in session: Session, deadline: ContinuousClock.Instant,
        completion: @escaping @Sendable (_ wasDeleted: Bool) -> Void
    ) {
        session.submit(.get(path, watch: nil), deadline: deadline) { result in
            guard let deletion = KeyTable.deletion(of: path, after: result) else { return completion(false) }
            session.submit(deletion, deadline: deadline) { completion((try? $0.get()) != nil) }
        }
    }

    // MARK: Sweeping

    /// Deletes abandoned key paths under `parent`, unless this session has done so within the last session timeout.
    func sweepIfDue(_ parent: NodePath, in session: Session, requestTimeout: Duration) {
        let now = ContinuousClock.now
        guard nextSweeps.withLock({ $0[parent].map { $0 <= now } ?? true }) else { return }
        let next = now + session.timeout
        let isDue = nextSweeps.withLock { sweeps in
            guard sweeps[parent].map({ $0 <= now }) ?? true else { return false }
            // Forget keyed locks that are no longer used. Doing so only at these sizes keeps the cost per call constant.
            if sweeps.count.nonzeroBitCount == 1 { sweeps = sweeps.filter { $0.value > now } }
            sweeps[parent] = next
            return true
        }
        guard isDue else { return }
        session.submit(.children(parent, watch: nil), deadline: now + requestTimeout) { [self] result in
            guard case .success(.children(let names, _)) = result else { return }
            // A random order keeps long-held keys from hiding the abandoned ones in every sweep.
            sweep(names.shuffled()[...], under: parent, in: session, requestTimeout: requestTimeout)
        }
    }

    private func sweep(
        _ names: ArraySlice<String>, under parent: NodePath, in session: Session, requestTimeout: Duration
    ) {
        var (remaining, round) = (names, [NodePath]())
        while round.count < Self.sweepRoundSize, let name = remaining.popFirst() {
            guard let path = try? parent.appending(name), !table.withLock({ $0.isInUse(path) }) else { continue }
            round.append(path)
        }
        let progress = Locked((pending: round.count, foundAbandonedPath: false))
        for path in round {
            deleteIfEmpty(path, in: session, deadline: .now + requestTimeout) { [self, remaining] wasDeleted in
                let continues = progress.withLock { progress in
                    progress.pending -= 1
                    if wasDeleted { progress.foundAbandonedPath = true }
                    return progress.pending == 0 && progress.foundAbandonedPath
                }
                if continues { sweep(remaining, under: parent, in: session, requestTimeout: requestTimeout) }
            }
        }
    }
}
