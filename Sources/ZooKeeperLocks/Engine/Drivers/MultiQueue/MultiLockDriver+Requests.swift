import ZooKeeper
import _ZooKeeperMutex

/// Sends the machine's requests to the server and posts the responses.
extension MultiLockDriver {
    func send(_ action: MultiLockMachine.Action, _ entry: Entry) {
        switch action {
        case .create(let prefix): create(prefix, entry)
        case .list(let step):
            // The listings are pipelined behind the transaction, so together they take one round trip.
            let privacy = checkPrivacy(of: paths, entry)
            for (queue, path) in paths.enumerated() {
                list(path, after: privacy, entry) { .listed(step: step, queue: queue, $0) }
            }
        case .readLayout(let step):
            guard let stripes else { return }
            read(stripes.path, orWrite: stripes.layout.data, in: entry.session) {
                entry.post(.layoutRead(step: step, $0.map { StripeLayout($0) }))
            }
        case .createParents(let step): createParents(step, entry)
        case .readCzxid(let node, let step):
            submit(.readNode(node.name, step: step), in: node.queue, entry) {
                .czxidRead(step: step, $0.flatMap(\.node))
            }
        case .flush(let step): submit(.flush(step: step), in: 0, entry) { .flushed(step: step, $0.map { _ in }) }
        case .verify(let nodes, let step): verify(nodes.map(path), entry) { .verified(step: step, $0) }
        case .removeAll(let nodes, let recording, let first): removeAll(nodes, recording, first, entry)
        case .inQueue(let queue, .send(let request)): send(request, in: queue, entry)
        case .inQueue, .pause, .grant, .lose, .notifyRevocation, .reportExit, .awaitSession, .abandonCreate, .discard,
            .reportOrphan, .end:
            break
        }
    }

    /// Deletes the znodes in one transaction. For each queue in which the znode was first, tells the fast path up to
    /// which sequence number that queue is empty.
    ///
    /// - Parameters:
    ///   - recording: For each queue in which the znode is recorded as the last head, the version of the parent.
    ///   - first: The queues in which the znode was known to be first.
    private func removeAll(_ nodes: [MultiLockMachine.Node], _ recording: [Int: Int32], _ first: [Int], _ entry: Entry)
    {
        // After a failure, the release is repeated without the paths, which only a waiting caller can rely on.
        let mayDeletePaths = configuration.pathIsTemporary && configuration.awaitsRelease
        if mayDeletePaths, withCore({ $0.machine.exitReason == .released && !$0.machine.hasWaited }) {
            let keyPaths = beginDeletingKeyPaths(entry)
            if !keyPaths.isEmpty { return removeAll(nodes, with: keyPaths, entry) }
        }
        let firstQueues = Set(first)
        let emptied = nodes.filter { firstQueues.contains($0.queue) }.compactMap { node in
            QueueAccess.emptiesThrough(SequenceNumber(ofName: node.name), lockQueue.policy)
                .map { (path: paths[node.queue], last: $0) }
        }
        let session = entry.session
        let fastPaths = entry.services.fastPaths
        let deadline = deadline
        for (path, last) in emptied { fastPaths.recordDeleteSent(sequence: last, in: path) }
        session.submit(MultiLockMachine.deletion(of: nodes, recording: recording, in: paths), deadline: deadline) {
            if case .success = $0 {
                for (path, last) in emptied {
                    fastPaths.recordDelete(sequence: last, in: path, of: session, deadline: deadline)
                }
            }
            entry.post(.removedAll($0.map { _ in }))
        }
        // Recording a last head can fail on a stale version, and a caller that has continued cannot wait for a retry. A
        // plain deletion therefore follows immediately.
        if !recording.isEmpty, !configuration.awaitsRelease {
            session.submit(MultiLockMachine.deletion(of: nodes, recording: [:], in: paths), deadline: deadline) { _ in }
        }
    }

    /// Deletes the znodes together with these paths of their keys, or alone if one of the paths must stay.
    private func removeAll(
        _ nodes: [MultiLockMachine.Node], with keyPaths: [(queue: Int, version: Int32)], _ entry: Entry
    ) {
        let deletes = nodes.flatMap { QueueWrite.deletion(of: $0.name, in: paths[$0.queue], recordingAt: nil) }
        let pathDeletes = keyPaths.map { Transaction.Operation.delete(paths[$0.queue], version: $0.version) }
        let finish: @Sendable (RequestResult) -> Void = { entry.post(.removedAll($0.map { _ in })) }
        entry.session.submit(.commit(deletes + pathDeletes), deadline: deadline) { [self] result in
            guard case .failure(let failure) = result else { return finish(result) }
            let pathIndex = failure.failedOperation.map { $0 - deletes.count } ?? -1
            let cause = keyPaths.indices.contains(pathIndex) ? keyPaths[pathIndex].queue : nil
            cancelDeletingKeyPaths(after: failure, causedBy: cause, entry)
            guard cause != nil else { return finish(result) }
            entry.session.submit(.commit(deletes), deadline: deadline, handler: finish)
        }
    }

    /// Enters all queues in one transaction.
    ///
    /// *Pins* are temporary children that keep other clients from deleting the paths until then.
    private func create(_ prefix: String, _ entry: Entry) {
        // An entry that would disturb the renewal of a path is not sent.
        if let event = renewalObstacle(entry) {
            unpinPaths()
            return entry.post(event)
        }
        joinKeys(entry)
        let (isPinned, expectsEmptyQueues) = withCore { ($0.driverState.pins != nil, $0.machine.expectsEmptyQueue) }
        var access = QueueAccess.entry(
            ofSeveralQueuesWith: lockQueue.policy, arePathsPinned: isPinned, expectsEmptyQueues: expectsEmptyQueues)
        func writes(holding: [NodePath]?, addsLinks: Bool) -> JointEntry {
            JointEntry(
                into: paths, prefix: prefix, record: Owner.record(configuration, holding: holding),
                acl: configuration.acl, createsPaths: access.createsPath, addsLinks: addsLinks)
        }
        var joint = writes(holding: ticket.plan.nested?.holding, addsLinks: true)
        // Omit what is optional if the transaction is too large: the paths, and each record's links and list of held locks.
        if !entry.session.accepts(joint.request) {
            access = QueueAccess.entry(ofSeveralQueuesWith: lockQueue.policy, arePathsPinned: isPinned)
            joint = writes(holding: nil, addsLinks: false)
        }
        let privacy = expectsEmptyQueues ? checkPrivacy(of: access.createsPath ? [] : paths, entry) : nil
        enterDirectly(joint.request, access, entry) { [self, joint, access] result in
            if let queue = joint.contendedQueue(in: result) { _ = record(.contendedKey, in: queue, entry) }
            // Keep the pins only for an entry that will be repeated.
            if isPinned, !result.wasRejectedTemporarily { unpinPaths() }
            let outcomes = joint.outcomes(of: result)
            let isFirstByQueue = (try? outcomes.get())?.enumerated().map { queue, outcome in
                record(QueueAccess.finding(in: .success(outcome), of: access, lockQueue.policy), in: queue, entry)
            }
            let isFirstInAll = isFirstByQueue?.allSatisfy { $0 } ?? false
            // Unless the privacy check has passed, do not report being first. The listings then repeat that check.
            let needsListings = privacy.map { $0.verdict != .closed } ?? false
            entry.post(.created(outcomes.map { .init($0) }, isFirst: isFirstInAll && !needsListings))
        }
    }

    /// Creates the paths of all queues concurrently, because a failed transaction reports only the first missing path.
    private func createParents(_ step: Int, _ entry: Entry) {
        // If the paths have already vanished once, each gets a pin as soon as it exists. That is a temporary child,
        // which keeps other clients from deleting the path as empty.
        let pins = pinsIfPathsVanish(entry)
        createRecipeRoot(entry) { [self] result in
            if case .success = result { return createPaths(of: Array(paths.indices), pins, step, entry) }
            for queue in paths.indices { entry.post(.parentCreated(step: step, queue: queue, result)) }
        }
    }

    /// Creates the queues' paths, ancestors first. A nested path would otherwise create its ancestor with an open ACL.
    private func createPaths(of queues: [Int], _ pins: PathPins?, _ step: Int, _ entry: Entry) {
        let remaining = Set(queues.map { paths[$0] })
        let isNested = { (queue: Int) in
            sequence(first: self.paths[queue], next: \.parent).dropFirst().contains(where: remaining.contains)
        }
        let nested = queues.filter(isNested)
        let pendingCount = Locked(queues.count - nested.count)
        for queue in queues where !isNested(queue) {
            createPath(paths[queue], data: ParentData.empty, entry) { [self] result in
                let isLast = pendingCount.withLock { count in
                    count -= 1
                    return count == 0
                }
                if isLast, !nested.isEmpty { createPaths(of: nested, pins, step, entry) }
                guard let pins, case .success = result else {
                    return entry.post(.parentCreated(step: step, queue: queue, result))
                }
                pins.pin(paths[queue]) { entry.post(.parentCreated(step: step, queue: queue, $0)) }
            }
        }
    }

    /// Returns the pins for the next attempt to enter, if the paths have already been created once without success.
    private func pinsIfPathsVanish(_ entry: Entry) -> PathPins? {
        withCore { core in
            guard core.machine.parentAttempts > 0 else { return nil }
            core.driverState.pins =
                core.driverState.pins
                ?? PathPins(for: lockQueue, in: entry.session, needsPlaceholders: needsPlaceholders)
            return core.driverState.pins
        }
    }

    func unpinPaths() { withCore { $0.driverState.pins.take() }?.removeAll() }

    // MARK: A single queue

    private func send(_ queueRequest: QueueMachine.QueueRequest, in queue: Int, _ entry: Entry) {
        switch queueRequest {
        case .list(let step): list(queue, step: step, entry)
        case .listAndWatch: listAndWatch(queueRequest, in: queue, entry)
        case .readParent: submit(queueRequest, in: queue, entry) { .inQueue(queue, queueRequest.event($0)) }
        case .watch(let name): watch(name, queueRequest, in: queue, entry)
        // A ``MultiLockMachine`` enters and leaves all queues together. The remaining requests are used only by other
        // recipes.
        case .create, .createParents, .touch, .replace, .verify, .flush, .readNode, .delete: break
        }
    }
}

extension RequestResult {
    /// Whether the request was not executed and will be retried.
    fileprivate var wasRejectedTemporarily: Bool {
        if case .failure(let failure) = self { failure.isTransient && !failure.outcomeIsUnknown } else { false }
    }
}
