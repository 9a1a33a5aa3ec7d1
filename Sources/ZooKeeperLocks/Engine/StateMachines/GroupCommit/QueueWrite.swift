import ZooKeeper

/// A write to one queue that can share a transaction with writes to other queues.
struct QueueWrite: Sendable {
    enum Kind: Sendable {
        /// Creates a contender's znode. If `createsPath` is true, the same transaction first creates the queue's path,
        /// so success shows that the contender is first.
        case enter(prefix: String, record: [UInt8], acl: [ACL], createsPath: Bool)
        /// Deletes a contender's znode.
        case leave(name: String)
        /// Deletes the queue's path, which fails unless the queue is empty and its data is unchanged.
        case deletePath
    }

    struct Outcome: Sendable {
        var response = QueueMachine.QueueResponse.done
        /// Whether the transaction's temporary znode used up the next sequence number of this queue.
        var skipsSequenceNumber = false

        /// The sequence numbers that an entry used up, beginning with that of the contender's znode.
        var sequenceNumbers: ClosedRange<Int32>? {
            guard case .created(let own) = response, let number = SequenceNumber(ofName: own.name)?.rawValue else {
                return nil
            }
            return number...(skipsSequenceNumber && number < .max ? number + 1 : number)
        }
    }

    var path: NodePath
    var kind: Kind

    /// An upper bound for the number of bytes that this write adds to a transaction, not counting a chroot.
    var size: Int {
        let perOperation = path.string.utf8.count + 128
        guard case .enter(_, let record, let acl, let createsPath) = kind else { return perOperation }
        let aclSize = acl.reduce(0) { $0 + 12 + $1.scheme.utf8.count + $1.id.utf8.count }
        return record.count + (createsPath ? 2 : 1) * (perOperation + aclSize)
    }

    // MARK: Requests

    /// The request that performs only this write.
    var request: Request {
        switch kind {
        case .enter(let prefix, let record, let acl, createsPath: false):
            .create(path.appending(unchecked: prefix), data: record, mode: .ephemeralSequential, acl: acl)
        case .enter: Self.transaction([self])
        case .leave(let name): .delete(path.appending(unchecked: name), version: nil)
        case .deletePath: .delete(path, version: 0)
        }
    }

    /// Returns the transaction that performs all of `writes`.
    ///
    /// A contender's fencing token is the ID of the transaction that created its znode. Only the result of a `set`
    /// operation contains that ID, so the transaction also creates, writes to and deletes a temporary znode that no
    /// other client ever sees.
    static func transaction(_ writes: [QueueWrite]) -> Request {
        var operations: [Transaction.Operation] = []
        operations.reserveCapacity(2 * writes.count + 3)
        for write in writes {
            switch write.kind {
            case .enter(let prefix, let record, let acl, let createsPath):
                // The C client cannot create a container in a transaction.
                if createsPath {
                    operations.append(.create(write.path, data: ParentData.empty, mode: .persistent, acl: acl))
                }
                operations.append(
                    .create(write.path.appending(unchecked: prefix), data: record, mode: .ephemeralSequential, acl: acl)
                )
            case .leave(let name): operations.append(.delete(write.path.appending(unchecked: name), version: nil))
            case .deletePath: operations.append(.delete(write.path, version: 0))
            }
        }
        if let host = writes.first(where: \.isEntry) {
            let temporary = host.path.appending(unchecked: "_t_")
            operations.append(.create(temporary, data: [], mode: .ephemeral, acl: [ACL].sharedOpen))
            operations.append(.set(temporary, data: [], version: nil))
            operations.append(.delete(temporary, version: nil))
        }
        return .commit(operations)
    }

    private var isEntry: Bool { if case .enter = kind { true } else { false } }

    // MARK: Responses

    /// Interprets the response to ``request``.
    func outcome(of result: RequestResult) -> Result<Outcome, RequestFailure> {
        switch (result, kind) {
        case (.success(.created(let node, let stat)), .enter):
            .success(Outcome(response: .created(.init(name: String(node.name), czxid: stat.czxid))))
        case (.success(let reply), .enter):
            Self.outcomes(of: [self], reply)?.first.map { .success($0) } ?? .failure(.unexpectedReply)
        case (.success, _): .success(Outcome())
        case (.failure(let failure), .enter(_, _, _, let createsPath)):
            .failure(
                failure.requiringPermission(
                    failure.failedOperation == 4 ? "delete" : "create",
                    on: createsPath && failure.failedOperation == 0 ? path.parent : path))
        case (.failure(let failure), _): .failure(failure)
        }
    }

    /// Interprets the response to ``transaction(_:)``, or returns `nil` if the response does not match it.
    static func outcomes(of writes: [QueueWrite], _ reply: Reply) -> [Outcome]? {
        guard case .committed(let results) = reply else { return nil }
        var remaining = results[...]
        var outcomes: [Outcome] = []
        outcomes.reserveCapacity(writes.count)
        var isFirstEntry = true
        for write in writes {
            if case .enter(_, _, _, createsPath: true) = write.kind { remaining = remaining.dropFirst() }
            guard let result = remaining.popFirst() else { return nil }
            guard write.isEntry else {
                outcomes.append(Outcome())
                continue
            }
            guard case .created(let node) = result, case .set(let stat)? = results.dropLast().last else { return nil }
            let own = QueueMachine.OwnNode(name: String(node.name), czxid: stat.mzxid)
            outcomes.append(Outcome(response: .created(own), skipsSequenceNumber: isFirstEntry))
            isFirstEntry = false
        }
        return outcomes
    }
}
