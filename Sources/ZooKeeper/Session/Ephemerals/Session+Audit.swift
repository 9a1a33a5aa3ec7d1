import _ZooKeeperMutex

/// Corrects the ``EphemeralLedger`` when the session is out of room.
///
/// The session is not notified when another client deletes one of its ephemeral znodes, and cannot know whether a
/// create with a lost response succeeded. An audit reads every counted znode to find out.
extension Session {
    struct AuditState {
        fileprivate var isRunning = false
        fileprivate var nextStart: Uptime?
        fileprivate var waiters: [@Sendable () -> Void] = []
    }

    private static var maximumConcurrentAuditReads: Int { 32 }

    /// Starts an audit unless one is running, the previous one was too recent, or there is nothing to check.
    ///
    /// An *audit* reads the znodes that count towards the session's limit on ephemeral paths, because the session is
    /// not notified when another client deletes one.
    ///
    /// - Parameter ended: Called when the audit ends, or immediately if none is running.
    package func auditIfDue(then ended: (@Sendable () -> Void)? = nil) {
        let (isRunning, snapshot) = core.withLock { core -> (Bool, EphemeralLedger.Snapshot?) in
            let canStart = !core.audit.isRunning && !core.ephemerals.isEmpty
            let isDue = canStart && (core.audit.nextStart.map { $0 <= .now } ?? true)
            if isDue { core.audit.isRunning = true }
            if core.audit.isRunning, let ended { core.audit.waiters.append(ended) }
            return (core.audit.isRunning, isDue ? core.ephemerals.snapshot : nil)
        }
        if let snapshot { Task.detached { await self.audit(snapshot) } }
        if !isRunning { ended?() }
    }

    /// Corrects the total size of the session's ephemeral paths, which is limited. Stops counting the snapshot's znodes
    /// that the session does not own, looks for those whose names are unknown, and then notifies the callers that are
    /// waiting for their paths to fit.
    private func audit(_ snapshot: EphemeralLedger.Snapshot) async {
        let start = Uptime.now
        var freed = 0
        // After a write has completed, every earlier write has too, unless a stalled server forwards it late.
        if await perform(.emptyWrite, deadline: .firm(after: timeout)).isResponse {
            let missing = await notOwned(snapshot.paths)
            freed = core.withLock { core in
                let before = core.ephemerals.bytes
                for path in missing { core.ephemerals.recordMissing(path, since: snapshot) }
                return before - core.ephemerals.bytes
            }
            for prefix in snapshot.unnamed.keys { await findSequentialNodes(withPrefix: prefix, snapshot) }
        }
        let waiters = core.withLock { core -> [@Sendable () -> Void] in
            // A session that really is full must not keep the servers busy, so it audits for at most 1/3 of the time.
            let hasFreedEnough = freed >= ephemeralLimit / 16
            let pause = hasFreedEnough ? .zero : max(.seconds(1), (.now - start) * 2)
            defer { core.audit = AuditState(nextStart: .now + pause) }
            return core.audit.waiters
        }
        delegate?.sessionDidGainCapacity(self)
        for waiter in waiters { waiter() }
    }

    /// Finds the sequential znodes that creates with lost responses may have left, and records them by name. If the
    /// listing fails although the parent may exist, each such create still counts towards the limit on ephemeral paths.
    private func findSequentialNodes(withPrefix prefix: NodePath, _ snapshot: EphemeralLedger.Snapshot) async {
        guard let parent = prefix.parent else { return }
        var candidates: [NodePath] = []
        switch await perform(.children(parent, watch: nil), deadline: .firm(after: timeout)) {
        case .success(.children(let names, _)):
            candidates = names.filter { $0.utf8.starts(with: prefix.name.utf8) }.map(parent.appending(unchecked:))
        case .failure(let failure) where failure.code == .noNode: break
        case .success, .failure: return
        }
        let others = Set(await notOwned(candidates))
        let found = candidates.filter { !others.contains($0) }
        core.withLock { $0.ephemerals.recordNames(found, forPrefix: prefix, in: snapshot) }
    }

    /// Returns the paths that are known not to be ephemeral znodes of this session.
    private func notOwned(_ paths: [NodePath]) async -> [NodePath] {
        var result: [NodePath] = []
        for first in stride(from: 0, to: paths.count, by: Self.maximumConcurrentAuditReads) {
            guard connectionStatus == .connected else { break }
            let batch = paths[first...].prefix(Self.maximumConcurrentAuditReads)
            let responses = Promise<[RequestResult]>()
            submitAll(batch.map { .exists($0, watch: nil) }, deadline: .firm(after: timeout)) { responses.resolve($0) }
            for (path, response) in zip(batch, await responses.value()) {
                switch response {
                case .success(.stat(let stat)) where stat.ephemeralOwner != id: result.append(path)
                case .failure(let failure) where failure.code == .noNode: result.append(path)
                default: break
                }
            }
        }
        return result
    }
}
