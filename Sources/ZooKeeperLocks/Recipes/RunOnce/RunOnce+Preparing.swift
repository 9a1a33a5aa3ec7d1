import ZooKeeper

/// The steps between the grant of the lock and the start of the body.
extension RunOnce {
    enum Preparation {
        case hasResult([UInt8])
        /// The body may start, and its end can be recorded in place of this snapshot.
        case mayCompute(replacing: RunOnceSnapshot)
    }

    /// Looks for a result that a previous holder has stored. If there is none, checks that the quota and the ACL will
    /// let the body's end be recorded. A call with a fingerprint checks by storing it. Any other makes a dry run of
    /// writing the *marker*, the `.finished` record that stands in for a result that cannot be stored.
    ///
    /// An entry that has created the path has already done all of that.
    func prepare(_ call: Call, _ plan: CallPlan, _ lease: Lease) async throws -> Preparation {
        if let bytes = call.localResult { return .hasResult(bytes) }
        if let started = startRecord(createdWith: lease) { return .mayCompute(replacing: started) }
        // A call that does not wait for other processes still needs some time for the responses of the servers.
        let deadline = plan.waits ? plan.deadline : .now + client.responseLimit
        func step<Value>(_ request: () async throws(ZooKeeperError) -> Value) async throws(LockError) -> Value {
            // A grant may arrive just before the deadline, so each step gets at least a second.
            let plan = CallPlan(within: deadline.map { max($0 - .now, .seconds(1)) })
            return try await plan.retry(with: client, on: path, holding: lease, request)
        }

        while true {
            let snapshot = try await step(readResultForWriting)
            let decision = try await step { () async throws(ZooKeeperError) in
                try await evaluate(snapshot, call.evaluator)
            }
            if let value = try value(of: decision) { return .hasResult(value) }
            guard fingerprint != nil else {
                if snapshot.record?.isUnused == true { lease.recipeWrites?.undo(atReleaseOf: lease) }
                // If the snapshot is out of date, an invalidation has intervened, and the result will not be stored.
                try await step { () async throws(ZooKeeperError) in try await tryMarker(replacing: snapshot, lease) }
                return .mayCompute(replacing: snapshot)
            }
            let started = try await step { () async throws(ZooKeeperError) in
                try await recordStart(replacing: snapshot, lease, usesPlaceholder: !snapshot.exists)
            }
            if let started { return .mayCompute(replacing: started) }
            // Frequent invalidations can win every time, and the body must not start without its fingerprint.
            if let deadline, deadline <= .now { throw startTimeout }
        }
    }

    /// Tries the write of the marker without executing it, so that a body does not start unless the quota and the ACL
    /// allow its end to be recorded.
    private func tryMarker(replacing snapshot: RunOnceSnapshot, _ lease: Lease) async throws(ZooKeeperError) {
        let marker = makeRecord(.finished, replacing: snapshot)
        var trial = transaction(storing: marker, replacing: snapshot, lease, usesPlaceholder: false)
        let failingIndex = trial.operations.count
        // This check always fails, so nothing changes and no waiter wakes. Reaching it shows the write would work.
        trial.check(result, version: .max)
        do {
            _ = try await client.direct.commit(trial)
        } catch {
            switch (error.code, error.failedOperation) {
            case (_, failingIndex): break
            // The caller's next step throws the loss.
            case (.noNode, Self.leaseCheckIndex): _ = lease.recordDeletedNode()
            case (.nodeExists, _), (.badVersion, _), (.noNode, _): break
            default: throw error
            }
        }
    }

    static let maximumFingerprintLength: Int = 1024

    /// The bytes of the fingerprint, because `String` considers some different texts equal.
    var fingerprint: [UInt8]? { options.fingerprint.map { Array($0.utf8) } }

    var startTimeout: LockError {
        let detail = "the fingerprint was not stored in time, because the result was invalidated or changed; try again"
        return .session(.timeout(causedBy: .requestTimedOut, operation: "run once", path: path, detail: detail))
    }

    /// Stores the request's fingerprint before a body starts, so that a different request is rejected even if that body
    /// fails. Returns the new snapshot, or `nil` if the caller must read again.
    ///
    /// - Parameter usesPlaceholder: Whether to create and delete the result's znode first, which keeps the new znode
    ///   visible on servers that replay their log incorrectly; see ``Placeholder``.
    func recordStart(replacing snapshot: RunOnceSnapshot, _ lease: Lease, usesPlaceholder: Bool)
        async throws(ZooKeeperError) -> RunOnceSnapshot?
    {
        let record = makeRecord(.started, replacing: snapshot)
        let write = transaction(storing: record, replacing: snapshot, lease, usesPlaceholder: usesPlaceholder)
        do {
            guard let stat = try await client.direct.commit(write).firstStat else { return nil }
            return RunOnceSnapshot(data: record, stat)
        } catch {
            switch (error.code, error.failedOperation) {
            // The caller's next read throws the loss.
            case (.noNode, Self.leaseCheckIndex): _ = lease.recordDeletedNode()
            // Only the placeholder needs the `delete` permission, so the write may succeed without it.
            case (.notAuthorized, _) where usesPlaceholder:
                return try await recordStart(replacing: snapshot, lease, usesPlaceholder: false)
            // The result's znode has changed since the snapshot.
            case (.nodeExists, _), (.badVersion, _), (.noNode, _): break
            default: throw error
            }
            return nil
        }
    }
}
