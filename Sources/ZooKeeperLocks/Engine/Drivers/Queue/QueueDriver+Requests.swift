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
        let creation = access.createsPath ? configuration.recipeWrites?.beginCreation(prefix: prefix) : nil
        let write = QueueWrite(
            path: path,
            kind: .enter(prefix: prefix, record: record, acl: configuration.acl, createsPath: access.createsPath),
            joining: creation)
        switch access {
        case .grouped(let createsPath):
            // A closure that captures only the entry needs no allocation.
            var handler: GroupCommitDriver.Handler = { entry.driver.created($0, .grouped(createsPath: false), entry) }
            if createsPath { handler = { entry.driver.created($0, .grouped(createsPath: true), entry) } }
            // An entry that creates all of the recipe's paths gives them its own ACL.
            if creation == nil, let privacy = checkPrivacy(of: createsPath ? [] : paths, entry) {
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
        let recipeWrites = access.createsPath ? configuration.recipeWrites : nil
        if let recipeWrites, case .success(let outcome) = result { recipeWrites.recordCreation(outcome.stat) }
        let finding = QueueAccess.finding(in: result, of: access, isJoined: recipeWrites != nil, lockQueue.policy)
        if case .contendedKey = finding {
            // Another session has created or deleted the key's path, so the entry failed. If it tried to create only
            // that path, the next one can expect it to exist.
            withCore { $0.driverState.hasFoundKeyPath = access.createsPath && recipeWrites == nil }
        }
        let isFirst = record(finding, in: 0, entry)
        entry.post(.created(finding.result(from: result), isFirst: isFirst && !needsListing))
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
