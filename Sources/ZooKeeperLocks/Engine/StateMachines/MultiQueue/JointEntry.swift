import ZooKeeper

/// The writes with which one contender enters several queues atomically.
struct JointEntry: Sendable {
    private let writes: [QueueWrite]
    private let createsPaths: Bool

    /// - Parameter addsLinks: Whether each record gets ``QueueLinks``, if the contender may have to wait.
    init(
        into paths: [NodePath], prefix: String, record: [UInt8], acl: [ACL], createsPaths: Bool = false,
        addsLinks: Bool = false
    ) {
        self.createsPaths = createsPaths
        let needsLinks = addsLinks && paths.count > 1 && !createsPaths
        writes = paths.indices.map { index in
            var data = record
            if needsLinks { Owner.add(QueueLinks.texts(ofQueue: index, among: paths), named: "links", to: &data) }
            return QueueWrite(
                path: paths[index], kind: .enter(prefix: prefix, record: data, acl: acl, createsPath: createsPaths))
        }
    }

    var request: Request { QueueWrite.transaction(writes) }

    /// Returns the queue that the operation at `index` in ``request`` belongs to.
    func queue(ofOperation index: Int?) -> Int? {
        // The first queue has one more operation, which reads the transaction's ID.
        index.map { max($0 - 1, 0) / QueueWrite.entryOperationCount }.flatMap { $0 < writes.count ? $0 : nil }
    }

    /// Returns the queue whose path the entry could not create because it already exists, if any.
    func contendedQueue(in result: RequestResult) -> Int? {
        guard createsPaths, case .failure(let failure) = result, failure.code == .nodeExists else { return nil }
        return queue(ofOperation: failure.failedOperation)
    }

    /// Interprets the response to ``request``. The `failedOperation` of a failure is the index of a queue.
    func outcomes(of result: RequestResult) -> Result<[QueueWrite.Outcome], RequestFailure> {
        // The next attempt leaves the paths out of its transaction. It therefore works if one of them exists, and also
        // if the client may use the paths but not create them.
        if createsPaths, case .failure(let failure) = result, [.nodeExists, .notAuthorized].contains(failure.code) {
            return .failure(.wrongPrediction)
        }
        return result.mapError { attributeToQueue($0) }
            .flatMap { QueueWrite.outcomes(of: writes, $0).map { .success($0) } ?? .failure(.unexpectedReply) }
    }

    /// Interprets the failure of the transaction, and replaces the index of its operation with that of the queue.
    private func attributeToQueue(_ failure: RequestFailure) -> RequestFailure {
        // A failure of the whole request, such as a lost connection, is attributed to the first queue.
        let queue = queue(ofOperation: failure.failedOperation) ?? 0
        var explained = writes[queue].explain(failure, of: request.operation(at: failure.failedOperation))
        explained.failedOperation = queue
        return explained
    }
}
