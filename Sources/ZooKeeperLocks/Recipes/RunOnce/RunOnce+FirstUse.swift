import ZooKeeper

/// The two writes of a call for a new path, each of which can share its transaction with other calls.
///
/// 1. The entry creates the path, the queue and a start record. Its success shows that the caller holds the lock, that no
///    result exists, and that the ACL and the quota allow the body's end to be recorded.
/// 2. The release replaces that record with the result, and deletes the queue. Its delete of the contender checks the
///    lease, and the record's version detects an invalidation.
///
/// If either fails, the call continues with the separate steps that an existing path needs.
extension RunOnce {
    /// The version of a start record that an entry has created and then set.
    private static let startVersion: Int32 = 1
    /// A longer record is stored by itself, so that a server which closes the connection for it fails no other call.
    private static let maximumJoinedLength: Int = 16 * 1024

    /// A release that stores a result too.
    struct JoinedRelease: Sendable {
        /// How long a caller waits for the response before the wait is supervised, which takes three more tasks.
        static let patience: Duration = .milliseconds(100)

        let record: [UInt8]
        let sentAt: ContinuousClock.Instant
        let response: Promise<Result<QueueWrite.Outcome, RequestFailure>>
    }

    /// Returns the lock's queue for one contender, whose entry creates the path if the call has found no record.
    func queue(for call: Call) -> LockQueue {
        let isNew = call.evaluator.baseline == RunOnceSnapshot.missing.zxid
        // The separate steps explain an ACL that would keep later calls out.
        let mayCreate = isNew && options.acl.queueAccessFailure == nil
        var configuration = lock.queue.configuration
        configuration.recipeWrites = RecipeWrites(
            creation: mayCreate ? creation : nil,
            undo: [.delete(result, version: Self.startVersion), .delete(path, version: 0)])
        return LockQueue(lock.queue, policy: lock.queue.policy, configuration: configuration)
    }

    private var creation: QueueWrite.Joined {
        let result = result
        let createPath = Transaction.Operation.create(path, data: PathMark.blank, mode: .persistent, acl: options.acl)
        let start: [Transaction.Operation] = [
            .create(result, data: [], mode: .persistent, acl: options.acl),
            // Only a `set` shows that the client has the `write` permission.
            .set(result, data: makeRecord(.started, replacing: .missing), version: nil),
        ]
        return QueueWrite.Joined(
            before: [createPath] + Placeholder.operations(at: lock.path),
            after: Placeholder.operations(at: result) + start)
    }

    /// Returns the start record, if the entry of `lease` has created it.
    func startRecord(createdWith lease: Lease) -> RunOnceSnapshot? {
        guard let stat = lease.recipeWrites?.createdStat(for: lease) else { return nil }
        return RunOnceSnapshot(RunOnceRecord(.started, run: "", owner: nil, fingerprint: fingerprint), stat)
    }

    /// Starts to replace a start record with the result, in the transaction of the release.
    ///
    /// - Returns: `nil` if the result must be stored by itself.
    func release(storing bytes: [UInt8]?, replacing snapshot: RunOnceSnapshot, _ recording: Lease.Recording)
        -> JoinedRelease?
    {
        guard let bytes, bytes.count <= Self.maximumJoinedLength, case .started = snapshot.record?.kind else {
            return nil
        }
        let record = makeRecord(.value(bytes), replacing: snapshot)
        let sentAt = ContinuousClock.now
        let response = recording.release(with: [.set(result, data: record, version: snapshot.version)])
        return response.map { JoinedRelease(record: record, sentAt: sentAt, response: $0) }
    }

    /// Returns whether a call may succeed although its lease's znode is missing, after `release` has lost its response.
    ///
    /// Either that release was executed, or the lock was broken first. Once other calls have replaced or removed the
    /// record, nothing shows which. The call then succeeds only if no caller could still receive its result anyway.
    func isSettled(_ release: JoinedRelease, replacing snapshot: RunOnceSnapshot, _ lease: Lease)
        async throws(LockError) -> Bool
    {
        let found = try await CallPlan.unlimited.retry(with: client, on: path, lock: lock.path) {
            () async throws(ZooKeeperError) in try await client.getIfExists(result)
        }
        if let (data, stat) = found, stat.czxid == snapshot.creationZxid, stat.version &- snapshot.version <= 1 {
            return data == release.record
        }
        let isInvalidated = found.flatMap { RunOnceRecord($0.data) }?.kind == .invalidated
        let hasExpired = options.timeToLive.map { .now - release.sentAt >= $0 } ?? false
        return client.currentSession === lease.contender.session && (isInvalidated || hasExpired)
    }
}

extension Lease {
    var recipeWrites: RecipeWrites? { contender.configuration.recipeWrites }
}
