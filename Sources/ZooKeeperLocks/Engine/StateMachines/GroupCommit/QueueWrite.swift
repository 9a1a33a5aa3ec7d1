import ZooKeeper

/// A write to one queue that can share a transaction with writes to other queues.
///
/// It is immutable, and a class only because it is passed on many times between its submission and its response.
final class QueueWrite: Sendable {
    enum Kind: Sendable {
        /// Creates a contender's znode. If `createsPath` is true, the same transaction first creates the queue's path,
        /// so success shows that the contender is first.
        case enter(prefix: String, record: [UInt8], acl: [ACL], createsPath: Bool)
        /// Deletes a contender's znode.
        case leave(node: NodePath)
    }

    struct Outcome: Sendable {
        var response = QueueMachine.QueueResponse.done
        /// The path of the znode that an entry created.
        var node: NodePath?
        /// Whether the transaction also used up the next sequence number. Only its first entry reports that.
        var skipsSequenceNumber = false

        /// The sequence numbers that an entry used up, beginning with that of the contender's znode.
        var sequenceNumbers: ClosedRange<Int32>? {
            guard case .created(let own) = response, let number = SequenceNumber(ofName: own.name)?.rawValue else {
                return nil
            }
            return number...(skipsSequenceNumber && number < .max ? number + 1 : number)
        }
    }

    let path: NodePath
    let kind: Kind
    let protection: ReplayProtection
    /// The number of operations in a transaction, not counting those that read its ID.
    private let operationCount: Int
    private let isEntry: Bool
    private let createsPath: Bool

    /// - Parameter protection: How an entry that does not create its path guards its znode against a server's faulty
    ///   log replay. It does so with *placeholders*, which are znodes that the transaction creates and deletes first.
    init(path: NodePath, kind: Kind, protection: ReplayProtection = .none) {
        self.path = path
        self.kind = kind
        if case .enter(_, _, _, let createsPath) = kind {
            isEntry = true
            self.createsPath = createsPath
        } else {
            isEntry = false
            createsPath = false
        }
        self.protection = createsPath ? .asFirstChild : protection
        // The znode and its path take one operation each, and every placeholder is created and deleted.
        operationCount = (createsPath ? 2 : 1) + 2 * self.protection.placeholderCount
    }

    /// Whether the write is an entry with a ``ReplayProtection``, which includes every entry that creates its path.
    private var hasPlaceholder: Bool { operationCount > 1 }

    /// An upper bound for the number of bytes that this write adds to a transaction, not counting a chroot.
    var size: Int {
        let perOperation = path.string.utf8.count + 128
        guard case .enter(_, let record, let acl, let createsPath) = kind else { return perOperation }
        let aclSize = acl.reduce(0) { $0 + 12 + $1.scheme.utf8.count + $1.id.utf8.count }
        return record.count + operationCount * perOperation + (createsPath ? 2 : 1) * aclSize
    }

    // MARK: Requests

    /// The request that performs only this write.
    var request: Request {
        switch kind {
        case .enter(let prefix, let record, let acl, _) where !hasPlaceholder:
            .create(path.appending(unchecked: prefix), data: record, mode: .ephemeralSequential, acl: acl)
        case .enter: Self.transaction([self])
        case .leave(let node): .delete(node, version: nil)
        }
    }

    /// Returns the transaction that performs all of `writes`.
    ///
    /// A contender's fencing token is the ID of the transaction that created its znode. Only the result of a `set`
    /// operation contains that ID, so the transaction writes to a znode that it creates and deletes again, which no
    /// other client ever sees. That is the *placeholder* of its first entry's ``ReplayProtection``, if any, or else a
    /// temporary znode.
    static func transaction(_ writes: [QueueWrite], temporaryName: String = "_t_") -> Request {
        var operations: [Transaction.Operation] = []
        let temporaryOperationCount = 3
        operations.reserveCapacity(writes.reduce(temporaryOperationCount) { $0 + $1.operationCount })
        let firstEntry = writes.first(where: \.isEntry)
        for write in writes {
            switch write.kind {
            case .enter(let prefix, let record, let acl, let createsPath):
                // The C client cannot create a container in a transaction.
                if createsPath {
                    operations.append(.create(write.path, data: ParentData.empty, mode: .persistent, acl: acl))
                }
                let (node, mode) = write.protection.prepare(
                    prefix, in: write.path, createsPath: createsPath, readsZxid: write === firstEntry, &operations)
                operations.append(.create(node, data: record, mode: mode, acl: acl))
            case .leave(let node): operations.append(.delete(node, version: nil))
            }
        }
        if let firstEntry, !firstEntry.hasPlaceholder {
            let temporary = firstEntry.path.appending(unchecked: temporaryName)
            operations.append(.create(temporary, data: [], mode: .ephemeral, acl: .sharedOpen))
            operations.append(.set(temporary, data: [], version: nil))
            operations.append(.delete(temporary, version: nil))
        }
        return .commit(operations)
    }

    /// Returns the operations that delete a contender's znode and, given the path's version, record it as the last head.
    static func deletion(of name: String, in path: NodePath, recordingAt version: Int32?) -> [Transaction.Operation] {
        let delete = Transaction.Operation.delete(path.appending(unchecked: name), version: nil)
        return version == nil ? [delete] : [delete, .set(path, data: ParentData.recording(name), version: version)]
    }

    // MARK: Responses

    /// Interprets the response to ``request``.
    func outcome(of result: RequestResult) -> Result<Outcome, RequestFailure> {
        switch (result, kind) {
        case (.success(.created(let node, let stat)), .enter):
            .success(Outcome(response: .created(.init(name: node.nameString, czxid: stat.czxid)), node: node))
        case (.success(let reply), .enter):
            Self.outcomes(of: [self], reply)?.first.map { .success($0) } ?? .failure(.unexpectedReply)
        case (.success, _): .success(Outcome())
        case (.failure(let failure), .enter):
            .failure(explain(failure, of: request.operation(at: failure.failedOperation)))
        case (.failure(let failure), _): .failure(failure)
        }
    }

    /// Interprets the failure of one of this entry's operations.
    fileprivate func explain(_ failure: RequestFailure, of operation: Transaction.Operation?) -> RequestFailure {
        switch (operation, failure.code) {
        case (.set, .noNode), (.delete, .noNode): .wrongPrediction
        case (.delete, .notAuthorized) where !createsPath && protection != .none: .deniedPlaceholder
        case (.delete, _): failure.requiringPermission("delete", on: path)
        default: failure.requiringPermission("create", on: operation?.path.parent ?? path)
        }
    }

    /// Interprets the response to ``transaction(_:)``, or returns `nil` if the response does not match it.
    ///
    /// The entries need the transaction's ID, which only the result of a `set` contains. The transaction has one for a
    /// znode that it creates and deletes again: its first entry's *placeholder*, or else a temporary znode.
    static func outcomes(of writes: [QueueWrite], _ reply: Reply) -> [Outcome]? {
        guard case .committed(let results) = reply else { return nil }
        // The index after the results of the writes so far.
        var end = 0
        var zxid = Int64?.none
        // If the transaction has a temporary znode, it ends with the `set` and the `delete` of that znode.
        if case .set(let stat)? = results.dropLast().last { zxid = stat.mzxid }
        var outcomes: [Outcome] = []
        outcomes.reserveCapacity(writes.count)
        var isFirstEntry = true
        for write in writes {
            if isFirstEntry, write.hasPlaceholder {
                // An additional `set` follows the creation of the path, if any, and of the first placeholder.
                let createsBeforeSet = write.createsPath ? 2 : 1
                guard case .set(let stat)? = results.dropFirst(end + createsBeforeSet).first else { return nil }
                end += 1
                zxid = stat.mzxid
            }
            end += write.operationCount
            guard end <= results.count else { return nil }
            guard write.isEntry else {
                outcomes.append(Outcome())
                continue
            }
            // An entry's last operation creates the contender's znode.
            guard case .created(let node) = results[end - 1], let zxid else { return nil }
            let own = QueueMachine.OwnNode(name: node.nameString, czxid: zxid)
            // The temporary znode uses up the next number, and so does a first child, whose placeholder has taken the
            // number 0.
            let skips = isFirstEntry && (!write.hasPlaceholder || write.protection == .asFirstChild)
            outcomes.append(Outcome(response: .created(own), node: node, skipsSequenceNumber: skips))
            isFirstEntry = false
        }
        return outcomes
    }
}

/// The writes with which one contender enters several queues atomically.
struct JointEntry: Sendable {
    private let writes: [QueueWrite]
    /// It is unique, because a failed entry is not repeated in another way, as that of a group is.
    private let temporaryName: String
    private let createsPaths: Bool

    /// - Parameter protections: How each path's znode is guarded against a server's faulty log replay. The array has
    ///   one element for each path, or is empty.
    init(
        into paths: [NodePath], prefix: String, record: [UInt8], acl: [ACL], createsPaths: Bool = false,
        protections: [ReplayProtection] = []
    ) {
        self.createsPaths = createsPaths
        // The transaction may create a temporary znode in order to read its own ID. The start of the prefix has enough
        // of the contender's UUID to make that znode's name unique.
        temporaryName = "_t_" + prefix.prefix(36)
        let kind = QueueWrite.Kind.enter(prefix: prefix, record: record, acl: acl, createsPath: createsPaths)
        writes = paths.enumerated().map {
            .init(path: $1, kind: kind, protection: protections.isEmpty ? .none : protections[$0])
        }
    }

    var request: Request {
        writes.count == 1 ? writes[0].request : QueueWrite.transaction(writes, temporaryName: temporaryName)
    }

    /// Returns the queue whose path the entry could not create because it already exists, if any.
    func contendedQueue(in result: RequestResult) -> Int? {
        guard createsPaths, case .failure(let failure) = result, failure.code == .nodeExists else { return nil }
        let path = request.operation(at: failure.failedOperation)?.path
        return writes.firstIndex { $0.path == path }
    }

    /// Interprets the response to ``request``. The `failedOperation` of a failure is the index of a queue.
    func outcomes(of result: RequestResult) -> Result<[QueueWrite.Outcome], RequestFailure> {
        // The next attempt leaves the paths out of its transaction. It therefore works if one of them exists, and also
        // if the client may use the paths but not create them.
        if createsPaths, case .failure(let failure) = result, [.nodeExists, .notAuthorized].contains(failure.code) {
            return .failure(.wrongPrediction)
        }
        guard writes.count > 1 else { return writes[0].outcome(of: result).map { [$0] } }
        return result.mapError { attributeToQueue($0) }
            .flatMap { QueueWrite.outcomes(of: writes, $0).map { .success($0) } ?? .failure(.unexpectedReply) }
    }

    /// Interprets the failure of the transaction, and replaces the index of its operation with that of the queue.
    private func attributeToQueue(_ failure: RequestFailure) -> RequestFailure {
        let operation = request.operation(at: failure.failedOperation)
        let failedQueue = writes.firstIndex { write in
            write.path == operation?.path.parent || (createsPaths && write.path == operation?.path)
        }
        // A failure of the whole request, such as a lost connection, is attributed to the first queue.
        let queue = failedQueue ?? 0
        var explained = writes[queue].explain(failure, of: operation)
        // These two failures are recognized by equality, so they must stay unchanged.
        if explained != .wrongPrediction, explained != .deniedPlaceholder { explained.failedOperation = queue }
        return explained
    }
}

extension Request {
    fileprivate func operation(at index: Int?) -> Transaction.Operation? {
        guard case .commit(let operations) = self, let index, operations.indices.contains(index) else { return nil }
        return operations[index]
    }
}
