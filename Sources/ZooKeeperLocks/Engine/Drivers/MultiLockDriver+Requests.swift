import ZooKeeper

/// Sends the machine's requests to the server and posts the responses. ``MultiLockMachine/MultiQueueRequest`` defines each
/// ZooKeeper request, and this extension handles the operations that need more than a single request.
extension MultiLockDriver {
    var nodeContents: QueueMachine.NodeContents { .init(acl: configuration.acl) }

    func send(_ action: MultiLockMachine.Action, _ entry: Entry) {
        switch action {
        case .create(let uuid): create(uuid, entry)
        case .list(let step):
            // The listings are pipelined behind the transaction, so together they take one round trip.
            for (queue, path) in paths.enumerated() {
                list(path, entry) { .listed(step: step, queue: queue, $0) }
            }
        case .readLayout(let step):
            guard let stripes else { return }
            read(stripes.path, orWrite: stripes.layout.data, in: entry.session) {
                entry.post(.layoutRead(step: step, $0.map { StripeLayout($0) }))
            }
        case .createParents(let step): createParents(step, entry)
        case .readCzxid(let node, let step): submit(.readCzxid(node, step: step), entry)
        case .flush(let step): submit(.flush(step: step), entry)
        case .verify(let nodes, let step): verify(nodes, step, entry)
        case .removeAll(let nodes, let recording, let first): removeAll(nodes, recording, first, entry)
        case .inQueue(let queue, let action):
            if let queueRequest = QueueMachine.QueueRequest(action) { send(queueRequest, in: queue, entry) }
        case .pause, .grant, .lose, .notifyRevocation, .reportExit, .awaitSession, .abandonCreate, .discard,
            .reportOrphan, .end:
            break
        }
    }

    private func request(_ queueRequest: MultiLockMachine.MultiQueueRequest) -> Request {
        queueRequest.request(on: paths, lockQueue.policy, nodeContents)
    }

    /// Sends a request and posts its response.
    private func submit(_ queueRequest: MultiLockMachine.MultiQueueRequest, _ entry: Entry) {
        let count = paths.count
        entry.session.submit(request(queueRequest), deadline: deadline) {
            entry.post(queueRequest.event($0, in: entry.session.id, count: count))
        }
    }

    private func removeAll(_ nodes: [Node], _ recording: [Int], _ first: [Int], _ entry: Entry) {
        let positions = nodes.filter { first.contains($0.queue) }.compactMap { node in
            position(node).map { (path: paths[node.queue], last: $0.last) }
        }
        let (session, deadline) = (entry.session, deadline)
        for position in positions {
            entry.services.fastPaths.recordDeleteSent(sequence: position.last, in: position.path)
        }
        session.submit(request(.removeAll(nodes, recording: recording)), deadline: deadline) { result in
            if case .success = result {
                for position in positions {
                    entry.services.fastPaths.recordDelete(
                        sequence: position.last, in: position.path, of: entry.session, deadline: deadline)
                }
            }
            entry.post(.removedAll(result.map { _ in }))
        }
        let handoffs = withCore { core in
            defer { core.handoffs = [] }
            return core.handoffs
        }
        for handoff in handoffs { handoff() }
    }

    /// - Parameter nodes: The znodes whose existence has not been verified yet.
    private func verify(_ nodes: [Node], _ step: Int, _ entry: Entry) {
        // If the client cannot read any of the znodes, another write at least shows that the session is alive.
        entry.services.verifications.verify(
            nodes.isEmpty ? [paths[0]] : nodes.map(path), in: entry.session, deadline: deadline
        ) { [self] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized, !nodes.isEmpty else {
                return entry.post(.verified(step: step, result.map { _ in }))
            }
            // The denied znode exists, because the server looks a znode up before it checks the ACL. The znodes before
            // it in the transaction exist too.
            verify(Array(nodes.dropFirst((failure.failedOperation ?? 0) + 1)), step, entry)
        }
    }

    private func create(_ uuid: String, _ entry: Entry) {
        let queueRequest = MultiLockMachine.MultiQueueRequest.create(uuid: uuid)
        var contents = nodeContents
        contents.record = Owner.record(configuration, holding: ticket.plan.nested?.holding)
        var request = queueRequest.request(on: paths, lockQueue.policy, contents)
        // Every znode gets a copy of the record. Omit the list of held locks if it makes the transaction too large.
        if ticket.plan.nested != nil, !entry.session.accepts(request) {
            contents.record = Owner.record(configuration)
            request = queueRequest.request(on: paths, lockQueue.policy, contents)
        }
        joinKeys(entry)
        let writes = entry.services.writes
        for path in paths { writes.flush(path, in: entry.session) }
        let pins = withCore(\.driverState.pins)
        let access = QueueAccess.entry(ofSeveralQueuesWith: lockQueue.policy, arePathsPinned: pins != nil)
        if case .direct(createsPathAhead: true) = access { createPathsAhead(entry) }
        entry.session.submit(request, deadline: deadline) { [self] result in
            if pins != nil, !result.wasRejectedTemporarily { unpinPaths() }
            let result = result.mapError { failure in
                // The operations after the contenders' creates all apply to the first path, whose ACL may not allow
                // deletes.
                let index = failure.failedOperation ?? 0
                let isOwn = index < paths.count
                var failure = failure.requiringPermission(
                    isOwn || index == paths.count ? "create" : "delete", on: paths[isOwn ? index : 0])
                failure.failedOperation = isOwn ? index : 0
                return failure
            }
            let entered = (try? result.get()).flatMap { MultiLockMachine.Entered($0, count: paths.count) }
            let isFirst = entered.map { recordCreates($0.names, of: entry) } ?? false
            entry.post(queueRequest.event(result, in: entry.session.id, count: paths.count, isFirst: isFirst))
        }
    }

    /// Creates the paths of all queues concurrently, because a failed transaction reports only the first missing path.
    /// For a striped lock, the parent of the stripes is created first, because its data describes their layout.
    private func createParents(_ step: Int, _ entry: Entry) {
        let pins = pinsIfPathsVanish(entry)
        let createAll: @Sendable () -> Void = { [self] in
            for (queue, path) in paths.enumerated() {
                ensureExists(path, ParentData.empty, entry) { result in
                    guard let pins, case .success = result else {
                        return entry.post(.parentCreated(step: step, queue: queue, result))
                    }
                    pins.pin(path) { entry.post(.parentCreated(step: step, queue: queue, $0)) }
                }
            }
        }
        guard let stripes else {
            return createKeyedParent(entry) { [paths] failure in
                guard let failure else { return createAll() }
                for queue in paths.indices { entry.post(.parentCreated(step: step, queue: queue, .failure(failure))) }
            }
        }
        ensureExists(stripes.path, stripes.layout.data, entry) { [paths] result in
            if case .success = result { return createAll() }
            for queue in paths.indices { entry.post(.parentCreated(step: step, queue: queue, result)) }
        }
    }

    /// Returns the pins for the next attempt to enter, if the paths have already been created once without success.
    private func pinsIfPathsVanish(_ entry: Entry) -> PathPins? {
        withCore { core in
            guard core.machine.parentAttempts > 0 else { return nil }
            core.driverState.pins = core.driverState.pins ?? PathPins(for: lockQueue, in: entry.session)
            return core.driverState.pins
        }
    }

    func unpinPaths() { withCore { $0.driverState.pins.take() }?.removeAll() }

    private func ensureExists(
        _ path: NodePath, _ data: [UInt8], _ entry: Entry,
        handler: @escaping @Sendable (Result<Void, RequestFailure>) -> Void
    ) {
        let (session, deadline) = (entry.session, deadline)
        session.ensureExists(
            path, data: data, acl: configuration.acl, from: stripes?.path ?? configuration.keyedParent,
            deadline: deadline
        ) {
            result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized else { return handler(result) }
            // This path may already exist while another one is missing. Check, because a client without the `create`
            // permission is denied access in either case.
            session.submit(.exists(path, watch: nil), deadline: deadline) { found in
                switch found {
                case .success: handler(.success(()))
                // Newer servers return this error if the path exists but the client cannot read it. For a missing path,
                // they return `noNode`.
                case .failure(let failure) where failure.code == .notAuthorized: handler(.success(()))
                case .failure: handler(result)
                }
            }
        }
    }

    // MARK: A single queue

    private func send(_ queueRequest: QueueMachine.QueueRequest, in queue: Int, _ entry: Entry) {
        switch queueRequest {
        case .list(let step): list(paths[queue], entry) { .inQueue(queue, .listed(step: step, $0)) }
        case .listAndWatch: listAndWatch(queueRequest, in: queue, entry)
        case .readParent: submit(.inQueue(queue, queueRequest), entry)
        case .watch(let name): watch(name, queueRequest, in: queue, entry)
        // A ``MultiLockMachine`` enters and leaves all queues together. The remaining requests are used only by other
        // recipes.
        case .create, .createParents, .touch, .replace, .verify, .flush, .readNode, .delete: break
        }
    }
}

/// The fast path for queues that no other contender has entered recently; see ``UncontendedFastPath``.
extension MultiLockDriver {
    func expectsEmptyQueue(in services: SessionServices) -> Bool {
        services.fastPaths.expectsEmptyQueue(atAll: paths)
    }

    /// Records the znodes that were created.
    ///
    /// - Returns: `true` if the contender is first in every queue.
    fileprivate func recordCreates(_ names: [String], of entry: Entry) -> Bool {
        var isFirst = true
        for (queue, name) in names.enumerated() {
            guard let position = position(Node(queue: queue, name: name)) else { return false }
            if !entry.services.fastPaths.recordCreate(
                sequence: position.number, through: position.last, in: paths[queue])
            {
                isFirst = false
            }
        }
        return isFirst
    }

    /// Returns the znode's sequence number, and the last sequence number that the transaction consumed in its queue.
    fileprivate func position(_ node: Node) -> (number: Int32, last: Int32)? {
        guard let number = SequenceNumber(ofName: node.name)?.rawValue else { return nil }
        // The transaction's temporary znode also consumes a sequence number; see `MultiLockMachine.entry`.
        let hasAnother = node.queue == 0 && paths.count > 1
        return (number, hasAnother && number < .max ? number + 1 : number)
    }

    fileprivate typealias Node = MultiLockMachine.Node
}

extension RequestResult {
    /// Whether the request was not executed and will be retried.
    fileprivate var wasRejectedTemporarily: Bool {
        if case .failure(let failure) = self { failure.isTransient && !failure.outcomeIsUnknown } else { false }
    }
}
