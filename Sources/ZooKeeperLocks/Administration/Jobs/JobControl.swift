public import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Inspects, starts, stops, pauses and removes a scheduled job, from any process.
///
/// ```swift
/// let job = try client.jobControl("/jobs/nightly")
/// try await job.pause(reason: "database migration")
/// ```
///
/// Every method throws `ZooKeeperError` with the code `invalidArgument` if one of the job's znodes has an unknown
/// format, or one of the errors common to all requests. A change that conflicts with other writes is retried until the
/// client's request timeout has passed, and then throws `requestTimedOut`. A change that returns has taken effect, and one
/// that throws with `outcomeIsUnknown` may have. See <doc:OperatingJobs>.
///
/// An operation is retried after a lost connection, but takes effect at most once. A `pause` or `resume` fails if
/// another operator has meanwhile changed the job, so that its outcome is unknown. The recorded user name is only a
/// label, which the servers do not verify.
///
/// To run, pause or resume a job, a client needs the `create` and `read` permissions on the job's path, and `read` and
/// `write` on its children. Only a run also needs `delete` on the path. To remove a job, it needs `read` and `delete`
/// on the path, and `read` on its children.
public struct JobControl: Sendable {
    let store: JobStore
    var clock: any JobClock = SystemJobClock()

    /// The path of the job.
    public var path: NodePath { store.path }
    /// The client that makes the requests.
    public var client: ZooKeeperClient { store.client }

    /// Returns the job's schedule, pause and recent runs, or `nil` if there is no job at ``path``.
    public func status() async throws(ZooKeeperError) -> JobStatus? {
        let (state, runs) = try await store.readRuns()
        return state.exists ? JobStatus(state, runs: runs) : nil
    }

    /// Pauses the job until ``resume()`` is called, even if all instances and servers restart.
    ///
    /// When this method returns, no further scheduled attempt starts. A run that is in progress continues, and
    /// requested runs still start.
    ///
    /// - Parameters:
    ///   - reason: Why the job is paused, in at most 1,024 bytes. It replaces the reason of an earlier pause.
    ///   - user: Who pauses the job, in at most 256 bytes. The default is the user who runs this process.
    /// - Throws: `ZooKeeperError` with the code `noNode` if there is no job at ``path``, or `dataTooLarge`.
    public func pause(reason: String, by user: String? = nil) async throws(ZooKeeperError) {
        try check(reason, named: "reason", limit: 1024, operation: "pause")
        let pause = JobControlRecord.Pause(owner: try owner(user, operation: "pause"), reason: reason)
        let now = clock.now.milliseconds
        var attempts: Int = 0
        var blocker: Task<Void, any Error>? = nil
        var failure: ZooKeeperError? = nil
        do throws(ZooKeeperError) {
            let isInEffect: (JobControlRecord) -> Bool = { $0.pause == pause }
            try await change("pause", isSuperseded: JobControlRecord.hasChangedPause, isInEffect: isInEffect) {
                control, _ in
                attempts += 1
                // A job with short periods could win every conflict, so take its lock while the write is being retried.
                let isFirstRetry = attempts == 2
                if isFirstRetry { blocker = blockRuns() }
                control.beginPause(pause, at: now)
            }
        } catch {
            failure = error
        }
        // Release the job's lock before returning, whether or not the pause was stored.
        if let blocker {
            blocker.cancel()
            _ = await Watchdog.waitForCleanup(on: client) { await blocker.result }
        }
        if let failure { throw failure }
    }

    /// Queues for the job's lock and holds it until the task is cancelled. Every period's run writes the control znode,
    /// so a job whose period is shorter than this client's round trip would otherwise win every conflict.
    private func blockRuns() -> Task<Void, any Error> {
        Task.detached {
            let lock = try DistributedLock(path, client: client, options: .init(label: "pausing the job"))
            try await lock.withLock { _ in _ = await Promise<Void>().valueUnlessCancelled() }
        }
    }

    /// Ends a pause. It has no effect if the job is not paused.
    ///
    /// A period that became due during the pause runs only with ``ScheduledJob/Options/makesUpMissedPeriod``, or if one
    /// run lasted for the whole pause.
    ///
    /// After the pause, a period that was due before it runs, and the retries of a failed period continue.
    ///
    /// - Throws: `ZooKeeperError` with the code `noNode` if there is no job at ``path``.
    public func resume() async throws(ZooKeeperError) {
        let isInEffect: (JobControlRecord) -> Bool = { $0.pause == nil }
        try await change("resume", isSuperseded: JobControlRecord.hasChangedPause, isInEffect: isInEffect) {
            control, _ in
            control.endPause(at: clock.now.milliseconds)
        }
    }

    /// Deletes the job's record, history, pause and pending request. It has no effect if there is no job at ``path``.
    ///
    /// Stop the job's instances first. Otherwise they create it again, without its pause, and run it from their next
    /// period.
    ///
    /// - Throws: `ZooKeeperError` with the code `notEmpty` if a run is in progress or about to start.
    public func remove() async throws(ZooKeeperError) {
        // The znodes that a transaction with an unknown outcome may have deleted.
        var unconfirmed: Set<Int64>?
        try await repeating("remove") { () async throws(ZooKeeperError) in
            let state = try await store.readState()
            // If none of them is left, the job was removed. Any znodes that exist now belong to a new job, and must stay.
            if let unconfirmed, unconfirmed.isDisjoint(with: state.creationZxids) { return true }
            guard let transaction = try await store.deletion(of: state) else {
                throw error(
                    .notEmpty, "remove", "a run is in progress; stop the job's instances, or wait for it to end")
            }
            guard !transaction.isEmpty else { return true }
            do throws(ZooKeeperError) {
                return try await store.commitUnlessChanged(transaction)
            } catch {
                if error.outcomeIsUnknown { unconfirmed = state.creationZxids }
                throw error
            }
        }
    }

    /// Changes the control znode. `change` is called again after a conflict or a lost response.
    ///
    /// - Parameters:
    ///   - isSuperseded: A method of the current record, which returns whether the fields that `change` writes have
    ///     changed since an earlier record. After a lost response, it receives the record that the write was meant to
    ///     replace. If they have changed, the write is not repeated, because that could undo another client's later change.
    ///   - isInEffect: Whether the current record shows that such a call has achieved its purpose. If not, it throws.
    func change(
        _ operation: String,
        isSuperseded: ((_ current: JobControlRecord) -> (_ earlier: JobControlRecord) -> Bool)? = nil,
        isInEffect: (JobControlRecord) -> Bool = { _ in true },
        _ change: (inout JobControlRecord, JobState) throws(ZooKeeperError) -> Void
    ) async throws(ZooKeeperError) {
        // What the previous try read, if its write had a conflict. The next try may then read only the control znode.
        var conflicting: JobState?
        // An earlier try's write whose outcome is unknown.
        var unconfirmed: UnconfirmedControlWrite?
        var isOutcomeUnknown = false
        // The closure returns whether there is nothing left to write.
        try await repeating(operation) { () async throws(ZooKeeperError) in
            let state = try await readState(afterConflictWith: conflicting.take())
            guard state.exists else { throw missingJob(operation) }
            let old = state.control.value ?? JobControlRecord()
            // That write has failed if another client's has taken the version that it would have produced.
            if unconfirmed?.hasFailed(given: state.control) == true { unconfirmed = nil }
            if let unconfirmed, let isSuperseded {
                // If the job has been removed since the write, that must not be repeated for a new job.
                let isOtherJob = unconfirmed.isForEarlierZnode(than: state.control)
                let hasChangedSince = isSuperseded(old)
                if isOtherJob || hasChangedSince(unconfirmed.basis.value ?? JobControlRecord()) {
                    isOutcomeUnknown = !isInEffect(old)
                    return true
                }
            }

            var new = old
            try change(&new, state)
            guard new != old else { return true }
            do throws(ZooKeeperError) {
                let isWritten = try await store.replace(state.control, with: new, acl: nil)
                if isWritten { return true }
            } catch {
                if error.outcomeIsUnknown {
                    let values = (unconfirmed?.values ?? []) + [new]
                    unconfirmed = UnconfirmedControlWrite(basis: state.control, values: values)
                }
                throw error
            }
            conflicting = state
            return false
        }
        guard isOutcomeUnknown else { return }
        let detail =
            "the connection was lost, and another client has since changed the job; check its status before you retry"
        throw error(.connectionLost, operation, detail).withUnknownOutcome
    }

    /// Reads the current state. After a conflict it reads only the control znode, so that the next write follows within
    /// one round trip, unless the attempts may show that another request has started.
    private func readState(afterConflictWith previous: JobState?) async throws(ZooKeeperError) -> JobState {
        if var state = previous, let taken = state.control.value?.takenRequests {
            state.control = try await store.read(JobControlRecord.self)
            if state.control.value?.takenRequests == taken { return state }
        }
        // An unchanged value is not written, so an outdated one would not be noticed.
        try await client.sync(path)
        return try await store.readState()
    }

    /// Calls `attempt` again after it returns `false` or throws a retriable error, until the request timeout has passed.
    func repeating(_ operation: String, _ attempt: () async throws(ZooKeeperError) -> Bool) async throws(ZooKeeperError)
    {
        let plan = CallPlan(within: client.configuration.requestTimeout)
        // On a slow link, the first attempt alone can take as long as the timeout.
        let minimumAttempts = 4
        var conflicts = 0
        var mayHaveWritten = false
        func trackedAttempt() async throws(ZooKeeperError) -> Bool {
            do {
                return try await attempt()
            } catch {
                mayHaveWritten = mayHaveWritten || error.outcomeIsUnknown
                throw error
            }
        }
        do throws(ZooKeeperError) {
            while try await !plan.repeating(trackedAttempt) {
                conflicts += 1
                guard conflicts < minimumAttempts || !plan.hasExpired else {
                    throw error(
                        .requestTimedOut, operation,
                        "other clients kept changing the job until the request timeout; try again closer to the servers"
                    )
                }
            }
        } catch {
            throw mayHaveWritten ? error.withUnknownOutcome : error
        }
    }

    func owner(_ user: String?, operation: String) throws(ZooKeeperError) -> Owner {
        let user = user ?? ProcessInfo.processInfo.userName
        try check(user, named: "user's name", limit: 256, operation: operation)
        return .current(label: user.isEmpty ? nil : user)
    }

    func check(_ text: String, named name: String, limit: Int, operation: String) throws(ZooKeeperError) {
        guard text.utf8.count > limit else { return }
        throw error(
            .dataTooLarge, operation, "the \(name) is \(text.utf8.count) bytes, but the limit is \(limit) bytes")
    }

    package func missingJob(_ operation: String) -> ZooKeeperError {
        error(.noNode, operation, "there is no scheduled job at this path; check the path, or start an instance first")
    }

    func error(_ code: ZooKeeperError.Code, _ operation: String, _ detail: String) -> ZooKeeperError {
        ZooKeeperError(code, operation: "\(operation) job", path: path, detail: detail)
    }
}

extension JobState {
    var exists: Bool { control.value != nil || record.value != nil }

    fileprivate var creationZxids: Set<Int64> {
        Set([control.creationZxid, history.creationZxid, record.creationZxid].compactMap { $0 })
    }
}

extension ScheduledJob {
    /// The operations for inspecting, starting, stopping, pausing and removing this job.
    public var control: JobControl { JobControl(store: ledger.store, clock: options.clock ?? SystemJobClock()) }
}

extension ZooKeeperClient {
    /// Returns the operations for the scheduled job at `path`. The caller does not have to know the job's schedule.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`.
    public func jobControl(_ path: String) throws(ZooKeeperError) -> JobControl { try jobControl(NodePath(path)) }

    /// Calls `jobControl(_:)` with the path given as a `NodePath`.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func jobControl(_ path: NodePath) throws(ZooKeeperError) -> JobControl {
        JobControl(store: try JobStore(path, client: self))
    }
}
