import ZooKeeper
import _ZooKeeperMutex

/// Sends the machine's requests to the server and posts the responses. ``QueueMachine/QueueRequest`` defines each
/// ZooKeeper request, and this extension handles the operations that need more than a single request.
extension QueueDriver {
    func send(_ queueRequest: QueueMachine.QueueRequest, _ entry: Entry) {
        switch queueRequest {
        case .create(let prefix): create(prefix, entry)
        case .list(let step) where lockQueue.policy.isSemaphore && step != QueueMachine.refreshPositionStep:
            let listQueue: @Sendable () -> Void = { [self] in list(0, step: step, entry) }
            // The ``QueueFront`` can come from another contender's listing, which skips this one's privacy check.
            let mayUseFront =
                !PrivacyCheck.isNeeded(for: configuration.acl) || withCore(\.machine.hasListedInConnection)
            if mayUseFront { listFront(step: step, watching: false, entry, otherwise: listQueue) } else { listQueue() }
        case .listAndWatch(let step) where lockQueue.policy.isSemaphore:
            listFront(step: step, watching: true, entry) { [self] in listAndWatch(queueRequest, in: 0, entry) }
        case .list(let step): list(0, step: step, entry)
        case .listAndWatch: listAndWatch(queueRequest, in: 0, entry)
        case .createParents(let step):
            let finish: @Sendable (Result<Void, RequestFailure>) -> Void = {
                entry.post(.parentsCreated(step: step, $0))
            }
            createRecipeRoot(entry) { [self] result in
                guard case .success = result else { return finish(result) }
                resolve(lockQueue.parentData, orFail: { finish(.failure($0)) }) { [self] data in
                    createPath(path, data: data, entry, completion: finish)
                }
            }
        case .watch(let name) where lacksRoomToWatchReader(name, in: entry.session):
            // No other event may make that reader the predecessor first.
            prependEvent(.watched(name, .failure(RequestFailure(.tooManyWatches))), of: entry)
        case .watch(let name): watch(name, queueRequest, in: 0, entry)
        case .touch(let name): touch(name, queueRequest, entry)
        case .verify(let name, let step): verify([node(name)], entry) { .verified(step: step, $0) }
        case .delete(let name, let version): delete(name, recordingAt: version, entry)
        case .replace(let name, _): replace(name, queueRequest, contents, entry)
        case .readParent where lockQueue.policy.isSemaphore:
            read(path, orWrite: lockQueue.parentData, in: entry.session) {
                entry.post(queueRequest.event($0.map { .data(ParentData($0)) }))
            }
        case .readParent, .flush, .readNode: submit(queueRequest, in: 0, entry) { queueRequest.event($0) }
        }
    }

    /// The watches on a writer's earlier readers must leave most of the session's limit to essential ones.
    private func lacksRoomToWatchReader(_ name: String, in session: Session) -> Bool {
        guard lockQueue.policy.claim == .write, withCore({ $0.machine.isEarlierReader(name) }) else { return false }
        return session.watchBytes >= Session.watchBudget / 4
    }

    var contents: QueueMachine.NodeContents {
        .init(record: withCore(\.driverState.record), parentData: lockQueue.parentData, acl: configuration.acl)
    }

    /// Creates the contender's znode, either in a group with the session's other writes or directly; see
    /// ``QueueAccess``.
    private func create(_ prefix: String, _ entry: Entry) {
        // An entry that would disturb a renewal of the path is not sent.
        if let event = renewalObstacle(entry) { return entry.post(event) }
        let record = Owner.record(
            label: lockQueue.configuration.label, payload: lockQueue.configuration.payload, takesTurns: takesTurns,
            holding: ticket.plan.nested?.holding)
        let keepsRecord = QueueAccess.keepsRecord(lockQueue.policy)
        let expectsKeyPath = joinKeys(entry)
        let access = withCore { core in
            if keepsRecord { core.driverState.record = record }
            let hasFoundPath = exchange(&core.driverState.hasFoundKeyPath, with: false)
            return QueueAccess.entry(of: core.machine, expectsKeyPath: expectsKeyPath || hasFoundPath)
        }
        if configuration.isSingleUse, case .direct = access { createSingleUsePaths(entry) }
        let write = QueueWrite(
            path: path,
            kind: .enter(prefix: prefix, record: record, acl: configuration.acl, createsPath: access.createsPath))
        switch access {
        case .grouped(let createsPath):
            // A closure that captures only the entry needs no allocation.
            var handler: GroupCommitDriver.Handler = { entry.driver.created($0, .grouped(createsPath: false), entry) }
            if createsPath { handler = { entry.driver.created($0, .grouped(createsPath: true), entry) } }
            if let privacy = checkPrivacy(of: createsPath ? [] : paths, entry) {
                handler = { entry.driver.created($0, access, needsListing: privacy.verdict != .closed, entry) }
            }
            entry.services.writes.submit(
                write, in: entry.session, timeout: client.configuration.requestTimeout, owner: entry, handler: handler)
        case .direct:
            enterDirectly(write.request, access, entry) { entry.driver.created(write.outcome(of: $0), access, entry) }
        }
    }

    /// Records what the response to the contender's create has shown, and posts it to the machine.
    ///
    /// - Parameter needsListing: Whether the contender must list the queue even if it is first, and so repeat its
    ///   ``PrivacyCheck``.
    private func created(
        _ result: Result<QueueWrite.Outcome, RequestFailure>, _ access: QueueAccess.Entry, needsListing: Bool = false,
        _ entry: Entry
    ) {
        if case .success(let outcome) = result, case .created(let own) = outcome.response, let node = outcome.node {
            withCore { $0.driverState.created = (own.name, node) }
        }
        let finding = QueueAccess.finding(in: result, of: access, lockQueue.policy)
        if case .contendedKey = finding {
            // Another session has created or deleted the key's path, so the entry failed. If it tried to create the
            // path, the next one can expect that to exist. Otherwise it has found the path missing.
            withCore { $0.driverState.hasFoundKeyPath = access.createsPath }
        }
        let isFirst = record(finding, in: 0, entry)
        entry.post(.created(finding.result(from: result), isFirst: isFirst && !needsListing))
    }

    /// Sends the delete of the contender's znode and its ``Witness``.
    ///
    /// - Parameter version: The parent's version, if the same transaction records the znode as the last head.
    private func delete(_ name: String, recordingAt version: Int32?, _ entry: Entry) {
        let session = entry.session
        let isAwaited = configuration.awaitsRelease && !takesTurns
        let exit = withCore { QueueAccess.exit(of: $0.machine, deleting: name, isAwaited: isAwaited) }
        // A grouped delete ends an uncontended hold, so the path of a key or a single-use queue is probably unneeded.
        if exit.isGrouped, let pathVersion = beginDeletingPath(entry) {
            return deleteWithPath(name, pathVersion: pathVersion, entry)
        }
        // The fast path helps only in a queue that is used again.
        let lastEmptiedNumber = configuration.isSingleUse ? nil : exit.emptiesThrough
        if let lastEmptiedNumber { entry.services.fastPaths.recordDeleteSent(sequence: lastEmptiedNumber, in: path) }
        let write = QueueWrite(path: path, kind: .leave(node: node(name)))
        if exit.isGrouped {
            return entry.services.writes.submit(write, in: session, timeout: client.configuration.requestTimeout) {
                entry.driver.deleted(name, $0.map { _ in }, emptiesThrough: lastEmptiedNumber, entry)
            }
        }
        let request = QueueMachine.QueueRequest.delete(name, recordingAt: version).request(on: path, .init(acl: []))
        session.submit(request, deadline: deadline) {
            entry.driver.deleted(name, $0.map { _ in }, emptiesThrough: lastEmptiedNumber, entry)
        }
        // Recording the last head can fail on a stale version, and a caller that has continued cannot wait for a retry.
        // A plain delete therefore follows immediately.
        if version != nil, !isAwaited { session.submit(write.request, deadline: deadline) { _ in } }
    }

    /// Returns the version at which a release deletes the queue's path too, or `nil` if the path stays.
    private func beginDeletingPath(_ entry: Entry) -> Int32? {
        guard configuration.isSingleUse else { return beginDeletingKeyPaths(entry).first?.version }
        return withCore { $0.createdContainers.last?.path == path } ? 0 : nil
    }

    /// Deletes the contender's znodes together with the queue's path, or alone if the path must stay.
    private func deleteWithPath(_ name: String, pathVersion: Int32, _ entry: Entry) {
        let write = QueueWrite(path: path, kind: .leave(node: node(name), pathVersion: pathVersion))
        let handler: GroupCommitDriver.Handler = { [self] result in
            guard case .failure(let failure) = result else {
                withCore { $0.createdContainers.removeAll { $0.path == path } }
                return entry.post(.deleted(name: name, .success(())))
            }
            let mustKeepPath = write.hasFailedAtPath(failure)
            cancelDeletingKeyPaths(after: failure, causedBy: mustKeepPath ? 0 : nil, entry)
            guard mustKeepPath else { return entry.post(.deleted(name: name, .failure(failure))) }
            submit(.delete(name), in: 0, entry) { .deleted(name: name, $0.map { _ in }) }
        }
        // Only a `KeyTable` limits how often a path that must stay can fail a group.
        guard configuration.keyedParent != nil else {
            return entry.session.submit(write.request, deadline: deadline) { handler(write.outcome(of: $0)) }
        }
        let timeout = client.configuration.requestTimeout
        entry.services.writes.submit(write, in: entry.session, timeout: timeout, handler: handler)
    }

    private func deleted(
        _ name: String, _ result: Result<Void, RequestFailure>, emptiesThrough last: Int32?, _ entry: Entry
    ) {
        if let last, case .success = result {
            entry.services.fastPaths.recordDelete(sequence: last, in: path, of: entry.session, deadline: deadline)
        }
        entry.post(.deleted(name: name, result))
    }

    /// Replaces the writer's znode with a reader's. If the old znode contains a revocation request, posts that request
    /// first, because it would otherwise be deleted with the znode.
    private func replace(
        _ name: String, _ queueRequest: QueueMachine.QueueRequest, _ contents: QueueMachine.NodeContents, _ entry: Entry
    ) {
        entry.session.submit(queueRequest.request(on: path, contents), deadline: deadline) { [self] result in
            guard case .failure(let failure) = result, failure.code == .badVersion else {
                return entry.post(queueRequest.event(result.map { _ in .done }))
            }
            entry.session.submit(.get(path.appending(unchecked: name), watch: nil), deadline: deadline) {
                [self] result in
                var contents = contents
                switch result {
                case .success(.data(let data, let stat)):
                    if let request = RevocationRequest(contenderData: data) {
                        entry.post(.revocationRequested(name, request))
                    }
                    contents.version = stat.version
                // A holder that cannot read its znode cannot receive a revocation request, so skip the version check.
                case .failure(let failure) where failure.code == .notAuthorized: contents.version = nil
                case .success: return entry.post(queueRequest.event(.failure(.unexpectedReply)))
                case .failure(let failure): return entry.post(queueRequest.event(.failure(failure)))
                }
                replace(name, queueRequest, contents, entry)
            }
        }
    }
}
