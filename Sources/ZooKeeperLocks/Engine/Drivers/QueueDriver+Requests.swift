import ZooKeeper

/// Sends the machine's questions to the servers, and passes the answers back. ``QueueMachine/Question`` defines the
/// request for each question. This extension adds what a question needs beyond a single request.
extension QueueDriver {
    func ask(_ question: QueueMachine.Question, _ entry: Entry) {
        switch question {
        case .create: create(question, entry)
        case .list(let step):
            // A listing that is already under way is good enough. The next one would come after the removal, and would
            // lack the own node.
            list(path, joining: step == QueueMachine.lastLookStep, entry) { .listed(step: step, $0) }
        case .listAndWatch: listAndWatch(question, in: 0, entry)
        case .makeParents:
            entry.session.ensureExists(
                path, data: entrance.parentData, acl: configuration.acl,
                from: configuration.isWithinRecipe ? path.parent : nil, deadline: deadline
            ) {
                entry.post(question.event($0.map { .done }))
            }
        case .watch(let name): watch(name, question, in: 0, entry)
        case .poke(let name): poke(name, question, entry)
        case .prove(_, let step): prove(question, step, entry)
        case .delete(let name, _): delete(name, question, entry)
        case .replace(let name, _): replace(name, question, writing, entry)
        case .look where entrance.policy.isCounted:
            read(path, orWrite: entrance.parentData, in: entry.session) {
                entry.post(question.event($0.map { .data(ParentData($0)) }))
            }
        case .look, .flush, .readNode:
            submit(question, entry) { entry.post(question.event($0.map { .init($0, in: entry.session.id) })) }
        }
    }

    private func submit(
        _ question: QueueMachine.Question, _ entry: Entry, handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        entry.session.submit(question.request(on: path, writing), deadline: deadline, handler: handler)
    }

    private var writing: QueueMachine.Writing {
        .init(record: withCore(\.notes.record), parentData: entrance.parentData, acl: configuration.acl)
    }

    private func create(_ question: QueueMachine.Question, _ entry: Entry) {
        let policy = entrance.policy
        let record = Owner.record(configuration, takesTurns: takesTurns)
        // Other contenders never write the record again, and thousands of them may wait.
        if policy.isCounted || policy.claim == .write { withCore { $0.notes.record = record } }
        let request = question.request(on: path, .init(record: record, acl: configuration.acl))
        entry.session.submit(request, deadline: deadline) { [path] in
            let answer = $0.map { QueueMachine.Answer($0, in: entry.session.id) }
                .mapError { $0.lacking("create", on: path) }
            var isFirst = false
            if !policy.isCounted, case .success(.created(let own)) = answer,
                let number = SequenceNumber(ofName: own.name)?.rawValue
            {
                isFirst = entry.session.hasMade(number, last: number, at: path)
            }
            entry.post(question.event(answer, isFirst: isFirst))
        }
    }

    private func delete(_ name: String, _ question: QueueMachine.Question, _ entry: Entry) {
        let (session, deadline) = (entry.session, deadline)
        let firstNode = withCore(\.machine.firstNode)
        let first = firstNode?.string == name ? firstNode?.sequence.rawValue : nil
        if let first { session.isLeaving(first, at: path) }
        session.submit(question.request(on: path, .init(acl: configuration.acl)), deadline: deadline) { [path] in
            if let first, case .success = $0 { session.hasLeft(first, at: path, deadline: deadline) }
            entry.post(question.event($0.map { _ in .done }))
        }
    }

    private func prove(_ question: QueueMachine.Question, _ step: Int, _ entry: Entry) {
        submit(question, entry) { [self] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized else {
                return entry.post(question.event(result.map { _ in .done }))
            }
            // The contender may not read its own node. The refusal shows that the node exists, and any other write
            // proves that the session lives.
            submit(.flush(step: step), entry) { entry.post(question.event($0.map { _ in .done })) }
        }
    }

    /// Writes to the node without changing its data. If somebody else has written there in the meantime, for example a
    /// request to give up the lock, that data is kept.
    private func poke(_ name: String, _ question: QueueMachine.Question, _ entry: Entry) {
        let node = path.appending(unchecked: name)
        submit(question, entry) { [self] result in
            guard case .failure(let failure) = result, failure.code == .badVersion else {
                return entry.post(question.event(result.map { _ in .done }))
            }
            entry.session.submit(.get(node, watch: nil), deadline: deadline) { [self] result in
                guard case .success(.data(let data, let stat)) = result else {
                    return entry.post(question.event(result.flatMap { _ in .failure(.unexpectedReply) }))
                }
                entry.session.submit(.set(node, data: data, version: stat.version), deadline: deadline) {
                    entry.post(question.event($0.map { _ in .done }))
                }
            }
        }
    }

    /// Replaces the writer's node by a reader's. If somebody has written a request to give up the lock there, it is
    /// passed on first, since it would be lost with the node.
    private func replace(
        _ name: String, _ question: QueueMachine.Question, _ writing: QueueMachine.Writing, _ entry: Entry
    ) {
        entry.session.submit(question.request(on: path, writing), deadline: deadline) { [self] result in
            guard case .failure(let failure) = result, failure.code == .badVersion else {
                return entry.post(question.event(result.map { _ in .done }))
            }
            entry.session.submit(.get(path.appending(unchecked: name), watch: nil), deadline: deadline) {
                [self] result in
                var writing = writing
                switch result {
                case .success(.data(let data, let stat)):
                    if let request = RevocationRequest(contendersData: data) {
                        entry.post(.revocationRequested(name, request))
                    }
                    writing.version = stat.version
                // What the holder may not read, it cannot be asked.
                case .failure(let failure) where failure.code == .notAuthorized: writing.version = nil
                case .success: return entry.post(question.event(.failure(.unexpectedReply)))
                case .failure(let failure): return entry.post(question.event(.failure(failure)))
                }
                replace(name, question, writing, entry)
            }
        }
    }
}
