import Locking
import Logging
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
    private let hasReportedMissingPermission = Locked(false)

    /// Records that a contender has left the queue at `path`, and deletes the path if it was the session's last one.
    func leave(_ path: NodePath, hasWaited: Bool, in session: Session, of client: ZooKeeperClient) {
        guard let cleanup = table.withLock({ $0.leave(path, hasWaited: hasWaited) }) else { return }
        // Without this, a short-lived process would close its session before the path is deleted.
        let (observer, _) = session.observe(delaysShutdown: true) { _ in }
        let complete: @Sendable (ZooKeeperError.Code?) -> Void = { [self] failure in
            table.withLock { table in
                table.completeCleanup(path)
                if cleanup == .delete, failure == .notEmpty { table.recordContention(path) }
            }
            if failure == .notAuthorized { reportMissingPermission(for: path, to: client.configuration.logger) }
            session.removeObserver(observer)
        }
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        switch cleanup {
        case .delete:
            deletions.submit(QueueWrite(path: path, kind: .deletePath), in: session, deadline: deadline) { [self] in
                // The data has changed, probably because another session's holder recorded itself there.
                guard $0.failureCode == .badVersion else { return complete($0.failureCode) }
                deleteIfEmpty(path, in: session, deadline: deadline, completion: complete)
            }
        case .inspect: deleteIfEmpty(path, in: session, deadline: deadline, completion: complete)
        }
    }

    /// - Parameter completion: Receives `nil` if the path was deleted, and otherwise the reason why it was not.
    private func deleteIfEmpty(
        _ path: NodePath, in session: Session, deadline: ContinuousClock.Instant,
        completion: @escaping @Sendable (ZooKeeperError.Code?) -> Void
    ) {
        session.submit(.get(path, watch: nil), deadline: deadline) { result in
            guard let deletion = KeyTable.deletion(of: path, after: result) else { return completion(.notEmpty) }
            session.submit(deletion, deadline: deadline) { completion($0.failureCode) }
        }
    }

    private func reportMissingPermission(for path: NodePath, to logger: Logger) {
        let hasReported = hasReportedMissingPermission.withLock { hasReported in
            defer { hasReported = true }
            return hasReported
        }
        guard !hasReported else { return }
        logger.report(
            .error,
            "cannot delete the znode of an unused key, so such znodes will accumulate; grant the client the 'delete' permission on the keyed lock's path",
            metadata: ["zookeeper.lock.path": "\(path)"])
    }

    // MARK: Sweeping

    /// Deletes abandoned key paths under `parent`, unless this session has done so within the last session timeout.
    func sweepIfDue(_ parent: NodePath, in session: Session, requestTimeout: Duration) {
        let now = ContinuousClock.now
        let next = now + session.timeout
        let isDue = nextSweeps.withLock { sweeps in
            guard sweeps[parent].map({ $0 <= now }) ?? true else { return false }
            // Forget keyed locks that are no longer used. Doing so only at these sizes keeps the average cost constant.
            if sweeps.count.nonzeroBitCount == 1 { sweeps = sweeps.filter { $0.value > now } }
            sweeps[parent] = next
            return true
        }
        guard isDue else { return }
        table.withLock { $0.forgetContention() }
        // A process that takes one lock and exits should sweep too. A shutdown limits how long it waits for this.
        let (observer, _) = session.observe(delaysShutdown: true) { _ in }
        let sweep = Sweep(parent: parent, session: session, requestTimeout: requestTimeout, observer: observer)
        session.submit(.children(parent, watch: nil), deadline: now + requestTimeout) { [self] result in
            guard case .success(.children(let names, _)) = result else { return session.removeObserver(observer) }
            // A random order keeps long-held keys from hiding the abandoned ones in every sweep.
            runRound(of: sweep, names.shuffled()[...])
        }
    }

    private struct Sweep: Sendable {
        var parent: NodePath
        var session: Session
        var requestTimeout: Duration
        var observer: Session.ObserverID
    }

    private func runRound(of sweep: Sweep, _ names: ArraySlice<String>) {
        var (remaining, round) = (names, [NodePath]())
        while round.count < Self.sweepRoundSize, let name = remaining.popFirst() {
            guard let path = try? sweep.parent.appending(name), !table.withLock({ $0.isInUse(path) }) else { continue }
            round.append(path)
        }
        guard !round.isEmpty else { return sweep.session.removeObserver(sweep.observer) }
        let progress = Locked((pending: round.count, foundAbandonedPath: false))
        for path in round {
            deleteIfEmpty(path, in: sweep.session, deadline: .now + sweep.requestTimeout) { [self, remaining] failure in
                let (pending, foundAbandonedPath) = progress.withLock { progress in
                    progress.pending -= 1
                    if failure == nil { progress.foundAbandonedPath = true }
                    return progress
                }
                if pending == 0 { runRound(of: sweep, foundAbandonedPath ? remaining : []) }
            }
        }
    }
}

extension Result where Failure == RequestFailure {
    fileprivate var failureCode: ZooKeeperError.Code? {
        if case .failure(let failure) = self { failure.code } else { nil }
    }
}
