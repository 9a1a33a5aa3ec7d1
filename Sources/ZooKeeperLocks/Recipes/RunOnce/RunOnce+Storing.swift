import ZooKeeper

/// Stores the outcome of a computation.
extension RunOnce {
    /// The number of connection losses after which the client stops resending a result, because the result itself may
    /// be causing the server to close the connection.
    private static let maximumConnectionLosses = 5
    /// The limit on the attempts to offer a superseded result, each of which can lose to another invalidation.
    private static let maximumOffers = 8
    /// No usable server rejects a record of this size. It has already accepted the fingerprint.
    private var safeRecordLength: Int { options.fingerprint == nil ? 1024 : 1024 + 2 * Self.maximumFingerprintLength }

    /// Publishes the result of a computation.
    ///
    /// - Returns: `false` if the result was invalidated in the meantime. `true` if it was stored, or if the write failed
    ///   with an error after which the caller still receives the result.
    func store(_ bytes: [UInt8], replacing snapshot: RunOnceSnapshot, _ lease: Lease) async throws(LockError) -> Bool {
        let outcome = await lease.record(waitingFor: client.behavior.storageWait, andWhileHeld: true) {
            () async throws(LockError) in
            try await publish(.value(bytes), replacing: snapshot, lease)
        }
        guard let outcome else {
            // A loss or a cancellation has ended the wait, and the write continues in the background.
            try lease.checkHeld()
            throw .cancelled(path)
        }
        switch outcome {
        case .success(let isStored): return isStored
        case .failure(let error) where client.behavior.returnsUnstoredResult(after: error): return true
        case .failure(let error): throw error
        }
    }

    /// Stores a result, provided that the lease's znode exists and the result's znode has not changed since the
    /// computation started.
    ///
    /// - Returns: `false` if the result was invalidated during the computation.
    func publish(
        _ kind: RunOnceRecord.Kind, replacing snapshot: RunOnceSnapshot, _ lease: Lease
    ) async throws(LockError) -> Bool {
        let run = RandomUUID.next()
        let record = makeRecord(kind, run: run)
        var connectionLosses = 0
        // If the result's znode does not exist yet, the transaction first creates and deletes a placeholder at its
        // path. That keeps the result visible after a faulty log replay; see `ReplayProtection`.
        var usesPlaceholder = !snapshot.exists
        while true {
            let begin = ContinuousClock.now
            do throws(ZooKeeperError) {
                let results = try await client.commit(
                    transaction(storing: record, replacing: snapshot, lease, usesPlaceholder: usesPlaceholder))
                recordTimestamp(of: results, sentAt: begin)
                return true
            } catch {
                switch (error.code, error.failedOperation) {
                case (.noNode, Self.leaseCheckIndex):
                    try lease.checkHeld()
                    throw lease.recordDeletedNode()
                // The placeholder needs the `delete` permission and enlarges the transaction, so try without it.
                case (.notAuthorized, _) where usesPlaceholder, (.dataTooLarge, _) where usesPlaceholder:
                    usesPlaceholder = false
                case (.nodeExists, _), (.badVersion, _), (.noNode, _):
                    // An earlier attempt may have stored this result even though its response was lost.
                    let found = try await CallPlan.unlimited.retry(with: client, on: path, lock: lock.path, readResult)
                    if case .value(let bytes) = kind, found.record?.kind == .invalidated,
                        client.behavior.acceptsSupersededResults
                    {
                        await offerToWaiters(.superseded(bytes, basis: snapshot.zxid), replacing: found, lease)
                    }
                    return found.record?.run == run
                default:
                    // After a handoff, a late copy could keep the next holder from storing its result.
                    if error.outcomeIsUnknown { lease.contender.preventLocalHandoff() }
                    // A large record may itself make the server close the connection. Count only requests that were
                    // sent, because an unsent request cannot have caused the loss.
                    if error.code == .connectionLost, error.outcomeIsUnknown, record.count > safeRecordLength {
                        connectionLosses += 1
                    }
                    guard error.isRetriable, connectionLosses < Self.maximumConnectionLosses else {
                        throw error.code == .cancelled ? .cancelled(path) : .session(error)
                    }
                    await error.pauseIfBusy()
                }
            }
        }
    }

    func makeRecord(_ kind: RunOnceRecord.Kind, run: String) -> [UInt8] {
        RunOnceRecord(kind, run: run, owner: .current(label: options.label), fingerprint: fingerprint).data
    }

    /// The index of the operation that checks the lease's znode in
    /// ``transaction(storing:replacing:_:usesPlaceholder:)``.
    static let leaseCheckIndex = 0

    /// Returns the transaction that stores `record`, unless the lease's znode is missing or `snapshot` is out of date.
    ///
    /// - Parameter usesPlaceholder: Whether to create and delete the result's znode first, which keeps the new znode
    ///   visible on servers that replay their log incorrectly; see ``ReplayProtection``.
    func transaction(
        storing record: [UInt8], replacing snapshot: RunOnceSnapshot, _ lease: Lease, usesPlaceholder: Bool
    ) -> Transaction {
        var transaction = Transaction()
        transaction.check(lease.node)
        if usesPlaceholder { transaction.addPlaceholder(at: result) }
        if snapshot.exists {
            transaction.set(result, data: record, version: snapshot.version)
        } else if options.timeToLive == nil, options.fingerprint == nil {
            transaction.create(result, data: record, acl: options.acl)
        } else {
            transaction.create(result, acl: options.acl)
            // A time to live needs the write's timestamp, and a fingerprint its zxid. Only the response to a `set` has
            // them.
            transaction.set(result, data: record)
        }
        return transaction
    }

    /// Makes a few attempts to replace an invalidation with a superseded result, which calls that began before the
    /// invalidation can still use. If the attempts fail, the waiters compute the result themselves.
    private func offerToWaiters(_ kind: RunOnceRecord.Kind, replacing invalidation: RunOnceSnapshot, _ lease: Lease)
        async
    {
        let record = makeRecord(kind, run: RandomUUID.next())
        var version = invalidation.version
        for _ in 0..<Self.maximumOffers {
            var transaction = Transaction()
            transaction.set(result, data: record, version: version)
            do throws(ZooKeeperError) {
                try await client.commit(lease.guard(transaction))
                return
            } catch {
                guard error.code == .badVersion, let found = try? await readResult(), found.record?.kind == .invalidated
                else { return }
                version = found.version
            }
        }
    }
}
