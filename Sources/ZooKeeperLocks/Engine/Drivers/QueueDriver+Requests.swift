import ZooKeeper

/// Sends the machine's requests to the server and posts the responses. ``QueueMachine/QueueRequest`` defines each
/// ZooKeeper request, and this extension handles the operations that need more than a single request.
extension QueueDriver {
    func send(_ queueRequest: QueueMachine.QueueRequest, _ entry: Entry) {
        switch queueRequest {
        case .create: create(queueRequest, entry)
        case .list(let step):
            // The final listing can share one that is already in flight. The next listing would be sent after the
            // delete, and so would not include our znode.
            list(path, joining: step == QueueMachine.refreshPositionStep, entry) { .listed(step: step, $0) }
        case .listAndWatch: listAndWatch(queueRequest, in: 0, entry)
        case .createParents:
            entry.session.ensureExists(
                path, data: lockQueue.parentData, acl: configuration.acl,
                from: configuration.isWithinRecipe ? path.parent : nil, deadline: deadline
            ) {
                entry.post(queueRequest.event($0.map { .done }))
            }
        case .watch(let name): watch(name, queueRequest, in: 0, entry)
        case .touch(let name): touch(name, queueRequest, entry)
        case .verify(_, let step): verify(queueRequest, step, entry)
        case .delete(let name, _): delete(name, queueRequest, entry)
        case .replace(let name, _): replace(name, queueRequest, contents, entry)
        case .readParent where lockQueue.policy.isSemaphore:
            read(path, orWrite: lockQueue.parentData, in: entry.session) {
                entry.post(queueRequest.event($0.map { .data(ParentData($0)) }))
            }
        case .readParent, .flush, .readNode:
            submit(queueRequest, entry) { entry.post(queueRequest.event($0.map { .init($0, in: entry.session.id) })) }
        }
    }

    private func submit(
        _ queueRequest: QueueMachine.QueueRequest, _ entry: Entry, handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        entry.session.submit(queueRequest.request(on: path, contents), deadline: deadline, handler: handler)
    }

    private var contents: QueueMachine.NodeContents {
        .init(record: withCore(\.driverState.record), parentData: lockQueue.parentData, acl: configuration.acl)
    }

    private func create(_ queueRequest: QueueMachine.QueueRequest, _ entry: Entry) {
        let policy = lockQueue.policy
        let record = Owner.record(configuration, takesTurns: takesTurns)
        // Keep the record only for contenders that may write it again, because thousands of others may be waiting.
        if policy.isSemaphore || policy.claim == .write { withCore { $0.driverState.record = record } }
        let request = queueRequest.request(on: path, .init(record: record, acl: configuration.acl))
        entry.session.submit(request, deadline: deadline) { [path] in
            let response = $0.map { QueueMachine.QueueResponse($0, in: entry.session.id) }
                .mapError { $0.requiringPermission("create", on: path) }
            var isFirst = false
            if !policy.isSemaphore, case .success(.created(let own)) = response,
                let number = SequenceNumber(ofName: own.name)?.rawValue
            {
                isFirst = entry.session.recordCreate(sequence: number, through: number, in: path)
            }
            entry.post(queueRequest.event(response, isFirst: isFirst))
        }
    }

    private func delete(_ name: String, _ queueRequest: QueueMachine.QueueRequest, _ entry: Entry) {
        let (session, deadline) = (entry.session, deadline)
        let firstNode = withCore(\.machine.firstNode)
        let first = firstNode?.string == name ? firstNode?.sequence.rawValue : nil
        if let first { session.recordDeleteSent(sequence: first, in: path) }
        session.submit(queueRequest.request(on: path, .init(acl: configuration.acl)), deadline: deadline) { [path] in
            if let first, case .success = $0 { session.recordDelete(sequence: first, in: path, deadline: deadline) }
            entry.post(queueRequest.event($0.map { _ in .done }))
        }
    }

    private func verify(_ queueRequest: QueueMachine.QueueRequest, _ step: Int, _ entry: Entry) {
        submit(queueRequest, entry) { [self] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized else {
                return entry.post(queueRequest.event(result.map { _ in .done }))
            }
            // The contender cannot read its own znode. The denial shows that the znode exists, and any other write
            // shows that the session is alive.
            submit(.flush(step: step), entry) { entry.post(queueRequest.event($0.map { _ in .done })) }
        }
    }

    /// Writes to the znode without changing its data. If another client has written to it in the meantime, for example
    /// to request a revocation, that data is preserved.
    private func touch(_ name: String, _ queueRequest: QueueMachine.QueueRequest, _ entry: Entry) {
        let node = path.appending(unchecked: name)
        submit(queueRequest, entry) { [self] result in
            guard case .failure(let failure) = result, failure.code == .badVersion else {
                return entry.post(queueRequest.event(result.map { _ in .done }))
            }
            entry.session.submit(.get(node, watch: nil), deadline: deadline) { [self] result in
                guard case .success(.data(let data, let stat)) = result else {
                    return entry.post(queueRequest.event(result.flatMap { _ in .failure(.unexpectedReply) }))
                }
                entry.session.submit(.set(node, data: data, version: stat.version), deadline: deadline) {
                    entry.post(queueRequest.event($0.map { _ in .done }))
                }
            }
        }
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
