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

    let path: NodePath
    let kind: Kind
    /// The number of operations in a transaction, which is 2 if the write creates the queue's path.
    private let operationCount: Int
    private let isEntry: Bool

    init(path: NodePath, kind: Kind) {
        (self.path, self.kind) = (path, kind)
        (isEntry, operationCount) =
            if case .enter(_, _, _, let createsPath) = kind { (true, createsPath ? 2 : 1) } else { (false, 1) }
    }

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
        case .leave(let node): .delete(node, version: nil)
        }
    }

    /// Returns the transaction that performs all of `writes`.
    ///
    /// A contender's fencing token is the ID of the transaction that created its znode. Only the result of a `set`
    /// operation contains that ID, so the transaction also creates, writes to and deletes a temporary znode that no
    /// other client ever sees.
    static func transaction(_ writes: [QueueWrite], temporaryName: String = "_t_") -> Request {
        var operations: [Transaction.Operation] = []
        operations.reserveCapacity(writes.reduce(3) { $0 + $1.operationCount })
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
            case .leave(let node): operations.append(.delete(node, version: nil))
            }
        }
        if let host = writes.first(where: \.isEntry) {
            let temporary = host.path.appending(unchecked: temporaryName)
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
        var (end, zxid) = (0, Int64?.none)
        if case .set(let stat)? = results.dropLast().last { zxid = stat.mzxid }
        var outcomes: [Outcome] = []
        outcomes.reserveCapacity(writes.count)
        var isFirstEntry = true
        for write in writes {
            end += write.operationCount
            guard end <= results.count else { return nil }
            guard write.isEntry else {
                outcomes.append(Outcome())
                continue
            }
            guard case .created(let node) = results[end - 1], let zxid else { return nil }
            let own = QueueMachine.OwnNode(name: node.nameString, czxid: zxid)
            outcomes.append(Outcome(response: .created(own), node: node, skipsSequenceNumber: isFirstEntry))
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

    init(into paths: [NodePath], prefix: String, record: [UInt8], acl: [ACL], createsPaths: Bool = false) {
        self.createsPaths = createsPaths
        temporaryName = "_t_" + prefix.prefix(36)
        writes = paths.map {
            .init(path: $0, kind: .enter(prefix: prefix, record: record, acl: acl, createsPath: createsPaths))
        }
    }

    var request: Request {
        writes.count == 1 ? writes[0].request : QueueWrite.transaction(writes, temporaryName: temporaryName)
    }

    /// Returns the queue whose path the entry could not create because it already exists, if any.
    func contendedQueue(in result: RequestResult) -> Int? {
        guard createsPaths, case .failure(let failure) = result, failure.code == .nodeExists else { return nil }
        return writes.indices.first { 2 * $0 == failure.failedOperation }
    }

    /// Interprets the response to ``request``. The `failedOperation` of a failure is the index of a queue.
    func outcomes(of result: RequestResult) -> Result<[QueueWrite.Outcome], RequestFailure> {
        // The next attempt also works if the client may use the paths, but not create them.
        if createsPaths, case .failure(let failure) = result, [.nodeExists, .notAuthorized].contains(failure.code) {
            return .failure(.wrongPrediction)
        }
        guard writes.count > 1 else { return writes[0].outcome(of: result).map { [$0] } }
        return result.mapError { failure in
            // The temporary znode belongs to the first queue, whose ACL may not allow deletes.
            let index = (failure.failedOperation ?? 0) / (createsPaths ? 2 : 1)
            let queue = index < writes.count ? index : 0
            var failure = failure.requiringPermission(
                index > writes.count ? "delete" : "create", on: writes[queue].path)
            failure.failedOperation = queue
            return failure
        }
        .flatMap { QueueWrite.outcomes(of: writes, $0).map { .success($0) } ?? .failure(.unexpectedReply) }
    }
}
