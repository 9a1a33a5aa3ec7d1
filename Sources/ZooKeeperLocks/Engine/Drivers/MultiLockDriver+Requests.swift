import ZooKeeper

/// Sends the machine's questions to the servers, and passes the answers back. ``MultiLockMachine/Question`` defines the
/// request for each question. This extension adds what a question needs beyond a single request.
extension MultiLockDriver {
    var writing: QueueMachine.Writing { .init(acl: configuration.acl) }

    func ask(_ action: MultiLockMachine.Action, _ entry: Entry) {
        switch action {
        case .create(let uuid): create(uuid, entry)
        case .list(let step):
            // The listings are sent one right after the other, behind the transaction, and take one round trip
            // together.
            for (queue, path) in paths.enumerated() {
                list(path, entry) { .listed(step: step, queue: queue, $0) }
            }
        case .look(let step):
            guard let stripes else { return }
            read(stripes.path, orWrite: stripes.layout.data, in: entry.session) {
                entry.post(.looked(step: step, $0.map { StripeLayout($0) }))
            }
        case .makeParents(let step): makeParents(step, entry)
        case .identify(let node, let step): submit(.identify(node, step: step), entry)
        case .flush(let step): submit(.flush(step: step), entry)
        case .prove(let nodes, let step): prove(nodes, step, entry)
        case .removeAll(let nodes, let recording, let first): removeAll(nodes, recording, first, entry)
        case .remove(let node): submit(.remove(node), entry)
        case .inQueue(let queue, let action):
            if let question = QueueMachine.Question(action) { ask(question, in: queue, entry) }
        case .pause, .grant, .lose, .tellRevocation, .depart, .awaitSession, .leaveBehind, .end: break
        }
    }

    private func request(_ question: MultiLockMachine.Question) -> Request {
        question.request(on: paths, entrance.policy, writing)
    }

    /// Sends the request of a question, and posts the answer.
    private func submit(_ question: MultiLockMachine.Question, _ entry: Entry) {
        let count = paths.count
        entry.session.submit(request(question), deadline: deadline) {
            entry.post(question.event($0, in: entry.session.id, count: count))
        }
    }

    private func removeAll(_ nodes: [Node], _ recording: [Int], _ first: [Int], _ entry: Entry) {
        let places = nodes.filter { first.contains($0.queue) }.compactMap { node in
            place(node).map { (path: paths[node.queue], last: $0.last) }
        }
        let (session, deadline) = (entry.session, deadline)
        for place in places { session.isLeaving(place.last, at: place.path) }
        session.submit(request(.removeAll(nodes, recording: recording)), deadline: deadline) { result in
            if case .success = result {
                for place in places { session.hasLeft(place.last, at: place.path, deadline: deadline) }
            }
            entry.post(.removedAll(result.map { _ in }))
        }
    }

    /// - Parameter nodes: The nodes whose existence still has to be proven.
    private func prove(_ nodes: [Node], _ step: Int, _ entry: Entry) {
        // If the client may read none of the nodes, any other write at least proves that the session lives.
        let question: MultiLockMachine.Question = nodes.isEmpty ? .flush(step: step) : .prove(nodes, step: step)
        entry.session.submit(request(question), deadline: deadline) { [self] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized, !nodes.isEmpty else {
                return entry.post(.proved(step: step, result.map { _ in }))
            }
            // The refused node exists, because the servers look for a node before they check the rights on it. The
            // nodes before it exist, too.
            prove(Array(nodes.dropFirst((failure.failedOperation ?? 0) + 1)), step, entry)
        }
    }

    private func create(_ uuid: String, _ entry: Entry) {
        let question = MultiLockMachine.Question.create(uuid: uuid)
        var writing = writing
        writing.record = Owner.record(configuration)
        let request = question.request(on: paths, entrance.policy, writing)
        entry.session.submit(request, deadline: deadline) { [self] result in
            let result = result.mapError { failure in
                // If an operation behind the creation of the contenders fails, it concerns the first path, where
                // perhaps nobody may delete.
                let index = failure.failedOperation ?? 0
                let isOwn = index < paths.count
                var failure = failure.lacking(
                    isOwn || index == paths.count ? "create" : "delete", on: paths[isOwn ? index : 0])
                failure.failedOperation = isOwn ? index : 0
                return failure
            }
            let entered = (try? result.get()).flatMap { MultiLockMachine.Entered($0, count: paths.count) }
            let isFirst = entered.map { hasMade($0.names, in: entry.session) } ?? false
            entry.post(question.event(result, in: entry.session.id, count: paths.count, isFirst: isFirst))
        }
    }

    /// Creates the paths of all queues at the same time, since the transaction names only the first one that is
    /// missing. The path above stripes comes first, because its data describes them.
    private func makeParents(_ step: Int, _ entry: Entry) {
        let makeAll: @Sendable () -> Void = { [self] in
            for (queue, path) in paths.enumerated() {
                ensureExists(path, ParentData.empty, entry) { entry.post(.parentMade(step: step, queue: queue, $0)) }
            }
        }
        guard let stripes else { return makeAll() }
        ensureExists(stripes.path, stripes.layout.data, entry) { [paths] result in
            if case .success = result { return makeAll() }
            for queue in paths.indices { entry.post(.parentMade(step: step, queue: queue, result)) }
        }
    }

    private func ensureExists(
        _ path: NodePath, _ data: [UInt8], _ entry: Entry,
        handler: @escaping @Sendable (Result<Void, RequestFailure>) -> Void
    ) {
        let (session, deadline) = (entry.session, deadline)
        session.ensureExists(path, data: data, acl: configuration.acl, from: stripes?.path, deadline: deadline) {
            result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized else { return handler(result) }
            // Another path may be the missing one, and this one may exist. A client that may not create it is not told
            // so.
            session.submit(.exists(path, watch: nil), deadline: deadline) { found in
                switch found {
                case .success: handler(.success(()))
                // Newer servers answer this if the path exists and the client may not read it. If it is missing, they
                // answer `noNode`.
                case .failure(let failure) where failure.code == .notAuthorized: handler(.success(()))
                case .failure: handler(result)
                }
            }
        }
    }

    // MARK: A single queue

    private func ask(_ question: QueueMachine.Question, in queue: Int, _ entry: Entry) {
        switch question {
        case .list(let step): list(paths[queue], entry) { .inQueue(queue, .listed(step: step, $0)) }
        case .listAndWatch: listAndWatch(question, in: queue, entry)
        case .look: submit(.inQueue(queue, question), entry)
        case .watch(let name): watch(name, question, in: queue, entry)
        // A ``MultiLockMachine`` takes the places in all queues together. The remaining questions belong to other
        // recipes.
        case .create, .makeParents, .poke, .replace, .prove, .flush, .readNode, .delete: break
        }
    }
}

/// Queues that nobody else has entered lately; see ``Vacancy``.
extension MultiLockDriver {
    func countsOnVacancy(_ session: Session) -> Bool {
        session.countsOnVacancy(atAll: paths)
    }

    /// Records the nodes that were created.
    ///
    /// - Returns: `true` if nobody is ahead in any queue.
    fileprivate func hasMade(_ names: [String], in session: Session) -> Bool {
        var isFirst = true
        for (queue, name) in names.enumerated() {
            guard let place = place(Node(queue: queue, name: name)) else { return false }
            if !session.hasMade(place.number, last: place.last, at: paths[queue]) { isFirst = false }
        }
        return isFirst
    }

    /// Returns the node's number, and the last number that the transaction has used up in the same queue.
    fileprivate func place(_ node: Node) -> (number: Int32, last: Int32)? {
        guard let number = SequenceNumber(ofName: node.name)?.rawValue else { return nil }
        // The node that nobody ever sees has a number, too; see `MultiLockMachine.entry`.
        let hasAnother = node.queue == 0 && paths.count > 1
        return (number, hasAnother && number < .max ? number + 1 : number)
    }

    fileprivate typealias Node = MultiLockMachine.Node
}
