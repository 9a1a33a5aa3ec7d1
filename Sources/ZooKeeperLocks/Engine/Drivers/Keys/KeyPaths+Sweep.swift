import Locking
import ZooKeeper

/// Finds and deletes the empty key paths that other sessions have left behind.
extension KeyPaths {
    /// The number of paths that a sweep reads at a time. It stops after a round that finds no abandoned path.
    static let sweepRoundSize = 64

    /// Deletes abandoned key paths under `parent`, unless this session has done so within the last session timeout.
    func sweepIfDue(_ parent: NodePath, in session: Session, requestTimeout: Duration) {
        let now = Uptime.now
        let isDue = nextSweeps.withLock { sweeps in
            guard sweeps[parent].map({ $0 <= now }) ?? true else { return false }
            // Forget keyed locks that are no longer used. Doing so only at these sizes keeps the average cost constant.
            if sweeps.count.nonzeroBitCount == 1 {
                for (path, next) in sweeps.entries where next <= now { sweeps[path] = nil }
            }
            sweeps[parent] = now + session.timeout
            return true
        }
        guard isDue else { return }
        table.withLock { $0.forgetContention() }
        // A process that takes one lock and exits should sweep too. A shutdown limits how long it waits for this.
        let (observer, _) = session.observe(delaysShutdown: true) { _ in }
        let sweep = Sweep(parent: parent, session: session, requestTimeout: requestTimeout, observer: observer)
        session.submit(.children(parent, watch: nil), deadline: .now + requestTimeout) { [self] result in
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
