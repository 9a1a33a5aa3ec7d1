import Locking

/// Maintains the session's lease: makes requests often enough to give ``LeaseClock`` its evidence, and tells the
/// holders when the lease ends.
///
/// All of this runs on the timer thread and never on Swift's cooperative pool, which may be busy with the very tasks
/// that have to be stopped.
extension Session {
    /// The largest number of `check` operations in a proof, which is a single transaction that a quorum has to agree
    /// to.
    private static var largestProof: Int { 32 }

    package var standing: Standing { core.withLock { $0.lease.standing } }

    /// Returns the instant until which the session is guaranteed to exist; `nil` if nothing has proven it yet.
    ///
    /// - Parameter confirmed: Whether only a confirmed lease counts; see ``LeaseClock``.
    package func validUntil(confirmed: Bool) -> Uptime? { core.withLock { $0.lease.validUntil(confirmed: confirmed) } }

    /// Makes the session prove regularly that it exists, and that `node` does.
    ///
    /// The proofs are frequent enough to keep the lease valid for as long as there is a connection: about six writes
    /// per session timeout.
    ///
    /// - Parameters:
    ///   - confirmed: Whether only a confirmed lease counts for the grant.
    ///   - onEnd: For a znode that holds a grant: called at most once, either when only the stop margin of the lease is
    ///     left or when the znode turns out to be gone. Runs on the timer thread or on the event loop's.
    package func keepProven(
        _ node: NodePath, confirmed: Bool = false, onEnd: (@Sendable (ProofEnd) -> Void)?
    ) -> ProvenNodeID {
        core.withLock { core in
            let id = core.lease.add(ProvenNode(node: node, needsConfirmedLease: confirmed, onEnd: onEnd))
            armUpkeep(&core)
            return id
        }
    }

    package func stopProving(_ id: ProvenNodeID) {
        let provenNode = core.withLock { $0.lease.remove(id) }
        _ = provenNode
    }

    // MARK: The timer

    /// Sets the timer for the next request, check or end of a lease.
    func armUpkeep(_ core: inout Core) {
        if case .ended = core.link { return }
        let now = Uptime.now
        var due =
            core.link == .connected
            ? core.lease.nextQuestion ?? now
            : now + core.lease.pace.lookout
        if let deadline = core.lease.deadline { due = min(due, max(deadline, now)) }
        if let timer = core.lease.timer {
            guard due < timer.due else { return }
            TimerThread.shared.cancel(timer.id)
        }
        core.lease.timersSet += 1
        let number = core.lease.timersSet
        let id = TimerThread.shared.schedule(at: due.instant) { [weak self] in self?.upkeep(number) }
        core.lease.timer = (id, due, number)
    }

    private enum Question {
        case read
        /// `unreadable`: a znode to ask for by itself.
        case prove([(id: ProvenNodeID, node: NodePath)], unreadable: (id: ProvenNodeID, node: NodePath)?)
    }

    /// - Parameter timer: The number of the timer that is due. One that was replaced while it began does nothing, since
    ///   it would set another timer beside the one that has replaced it.
    private func upkeep(_ timer: UInt64) {
        // Taken before the check, so that a handshake that begins after the check also begins after this instant. But
        // the C client sends its handshake just before it changes its state, and may be suspended in between. So a
        // check counts only if the next one finds no connection either.
        let now = Uptime.now
        let hasNoConnection = carrier.hasNoConnection
        let (ended, question) = core.withLock { core -> ([@Sendable (ProofEnd) -> Void], Question?) in
            guard core.lease.timer?.number == timer else { return ([], nil) }
            core.lease.timer = nil
            if hasNoConnection, let last = core.lease.lastDown { core.lease.clock.sawNoConnection(at: last) }
            core.lease.lastDown = hasNoConnection ? now : nil
            let ended = core.lease.endHoldings(at: now)
            let question = core.link == .connected ? self.question(at: now, &core) : nil
            armUpkeep(&core)
            return (ended, question)
        }
        for onEnd in ended { onEnd(.leaseEnded) }
        switch question {
        case .read: submit(.exists(.root, watch: nil), deadline: .now + timeout) { _ in }
        case .prove(let provenNodes, let unreadable):
            prove(provenNodes)
            if let unreadable { look(for: unreadable) }
        case nil: break
        }
    }

    private func question(at now: Uptime, _ core: inout Core) -> Question? {
        if let due = core.lease.nextQuestion, due > now { return nil }
        guard core.lease.beginQuestion(at: now) else { return .read }
        var provenNodes: [(id: ProvenNodeID, node: NodePath)] = []
        var unreadable: [(id: ProvenNodeID, node: NodePath)] = []
        core.lease.provenNodes.forEach { key, provenNode in
            let entry = (ProvenNodeID(key: key), provenNode.node)
            if provenNode.isReadable { provenNodes.append(entry) } else { unreadable.append(entry) }
        }
        let first = provenNodes.isEmpty ? 0 : core.lease.nextProvenNode % provenNodes.count
        let part = (provenNodes[first...] + provenNodes[..<first]).prefix(Self.largestProof)
        core.lease.nextProvenNode = first + part.count
        guard !unreadable.isEmpty else { return .prove(Array(part), unreadable: nil) }
        core.lease.lastUnreadableNode = (core.lease.lastUnreadableNode + 1) % unreadable.count
        return .prove(Array(part), unreadable: unreadable[core.lease.lastUnreadableNode])
    }

    /// Finds out whether a znode is gone that no watch tells of, since this client may not read it.
    private func look(for provenNode: (id: ProvenNodeID, node: NodePath)) {
        submit(.commit([.check(provenNode.node, version: nil)]), deadline: .now + timeout) { [weak self] result in
            guard let self, case .failure(let failure) = result, failure.code == .noNode else { return }
            core.withLock { $0.lease.remove(provenNode.id) }?.onEnd?(.nodeIsGone)
        }
    }

    private func prove(_ provenNodes: [(id: ProvenNodeID, node: NodePath)]) {
        // If this client may read none of the znodes, a check of their parent at least proves that the session exists.
        // Every contender may read the parent.
        let nodes = provenNodes.isEmpty ? [core.withLock(\.lease.someParent)] : provenNodes.map(\.node)
        submit(.commit(nodes.map { .check($0, version: nil) }), deadline: .now + timeout) { [weak self] result in
            self?.proved(provenNodes, result)
        }
    }

    private func proved(_ provenNodes: [(id: ProvenNodeID, node: NodePath)], _ result: RequestResult) {
        var rest = provenNodes
        let (gone, goesOn) = core.withLock { core -> (ProvenNode?, Bool) in
            core.lease.isProofUnderway = false
            guard case .failure(let failure) = result, failure.code == .noNode || failure.code == .notAuthorized,
                let index = failure.failedOperation, rest.indices.contains(index)
            else {
                armUpkeep(&core)
                return (nil, false)
            }
            let id = rest.remove(at: index).id
            let isThere = failure.code == .notAuthorized
            if isThere { core.lease.provenNodes[id.key]?.isReadable = false }
            let gone = isThere ? nil : core.lease.remove(id)
            // The other znodes still have to be proven, without delay, and so has the session for those that this client
            // may not read.
            core.lease.isProofUnderway = core.lease.provenNodes.count > 0
            return (gone, core.lease.isProofUnderway)
        }
        gone?.onEnd?(.nodeIsGone)
        if goesOn { prove(rest) }
    }
}

extension ZooKeeperError.Code {
    /// Whether the code is the answer of a server, rather than the client's report that there was none.
    var isAnswer: Bool {
        switch self {
        case .noNode, .nodeExists, .badVersion, .notEmpty, .notAuthorized, .noChildrenForEphemerals: true
        default: false
        }
    }
}
