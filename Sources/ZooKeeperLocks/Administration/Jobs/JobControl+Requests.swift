import Logging
public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

extension JobControl {
    /// Asks one of the job's instances to run the job, and waits for the outcome.
    ///
    /// The run starts as soon as no other run is in progress, even if the job is paused or the period is complete. If
    /// it succeeds, its period is complete. If it fails or its instance stops, it is not retried, and the state of the
    /// period does not change. Callers that make a request before an instance has started it share one run. Cancelling
    /// the calling task withdraws the request, but does not stop a run that has started.
    ///
    /// By default, the run belongs to the latest period even if that period is still waiting for its jitter. The body
    /// receives the period's scheduled time, so a body that uses it as an idempotency key finds nothing to do for a
    /// complete period.
    ///
    /// - Parameters:
    ///   - scheduledTime: The ``JobRun/scheduledTime`` of the period to run, or `nil` for the latest period whose
    ///     scheduled time has passed.
    ///   - user: Who requests the run, in at most 256 bytes. The default is the user who runs this process.
    ///   - startTimeout: How long the instances have to start the run. It begins again when another run ends.
    /// - Returns: The finished run, or `nil` if no instance started it in time. The request is then withdrawn, unless
    ///   a caller of ``requestRun(for:by:)`` shares it.
    /// - Throws: `ZooKeeperError` with the code `noNode` if there is no job at ``path`` or ``withdrawRequest()`` is
    ///   called, `nodeExists` if a request for another period is pending, or `invalidArgument` if no period has started
    ///   at `scheduledTime` or the job's own body calls this method. After a connection error, the request may still
    ///   be pending.
    public func run(for scheduledTime: Date? = nil, by user: String? = nil, startTimeout: Duration = .seconds(30))
        async throws(ZooKeeperError) -> JobRun?
    {
        try await run(for: scheduledTime, by: user, startTimeout: startTimeout) { $0.outcome != .running }
    }

    /// Requests a run as ``run(for:by:startTimeout:)`` does, but returns without waiting.
    ///
    /// The request is stored until an instance starts it, however long that takes, or ``withdrawRequest()`` is called.
    /// If no period has started at `scheduledTime`, the instance logs that and discards the request.
    public func requestRun(for scheduledTime: Date? = nil, by user: String? = nil) async throws(ZooKeeperError) {
        _ = try await submit(scheduledTime?.milliseconds, owner: owner(user, operation: "run"), isDetached: true)
    }

    /// Withdraws the pending request, if there is one. A caller that waits for the run gets an error.
    ///
    /// - Throws: `ZooKeeperError` with the code `noNode` if there is no job at ``path``.
    public func withdrawRequest() async throws(ZooKeeperError) {
        try await change("run", isSuperseded: JobControlRecord.hasTakenRequest) { control, _ in
            if let request = control.request { control.reject(request, reason: nil) }
        }
    }

    /// Requests a run, and returns it when it has started and `isDone` returns `true`.
    ///
    /// - Returns: `nil` if no instance starts the run within `startTimeout`. That time does not pass while another run
    ///   is in progress, and begins again when that run ends.
    package func run(for scheduledTime: Date?, by user: String?, startTimeout: Duration, until isDone: (JobRun) -> Bool)
        async throws(ZooKeeperError) -> JobRun?
    {
        let scheduled = scheduledTime?.milliseconds
        let owner = try owner(user, operation: "run")
        guard Nesting(of: client).heldByCurrentTask.leases(on: path).isEmpty else {
            throw error(.invalidArgument, "run", "the job's own body would wait for itself; use requestRun instead")
        }
        var number = try await submit(scheduled, owner: owner, isDetached: false)
        var startTimer = StartTimer(startTimeout)
        while true {
            do throws(ZooKeeperError) {
                // An attempt changes the control znode when it starts, and leaves the queue when it ends.
                let watches = [try await store.watchControl().watch, try await client.childrenAndWatch(path).watch]
                let (state, runs) = try await store.readRuns()
                guard let control = state.control.value else { throw missingJob("run") }
                let isPending = control.request.matches(number, scheduled)
                if !isPending, let run = state.run(ofRequest: number, for: scheduled, among: runs) {
                    if isDone(run) { return run }
                    startTimer.stop()
                    await Watch.waitForAny(of: watches)
                    continue
                }
                try checkCanStillStart(number, for: scheduled, in: state)
                let isBehindAnotherRun = runs.first?.outcome == .running
                if startTimer.hasExpired, !isBehindAnotherRun {
                    let isStillUnstarted = try await withdraw(number, for: scheduled)
                    if isStillUnstarted { return nil }
                    continue
                }
                guard isPending else {
                    // Another caller that shared the request has withdrawn it, so make it again.
                    number = try await submit(scheduled, owner: owner, isDetached: false, number: number)
                    continue
                }
                if isBehindAnotherRun { startTimer.stop() } else { startTimer.restartIfStopped() }
                await Watch.waitForAny(of: watches, until: startTimer.deadline)
            } catch {
                if error.isRetriable, !startTimer.hasExpired {
                    await error.pauseIfBusy()
                    continue
                }
                if error.code == .cancelled {
                    await Watchdog.waitForCleanup(on: client) { [number] in
                        await withdrawAfterCancellation(number, for: scheduled)
                    }
                }
                throw error
            }
        }
    }

    /// Throws if a request that has no run in the job's history is never going to have one there.
    private func checkCanStillStart(_ number: Int64, for scheduled: Int64?, in state: JobState) throws(ZooKeeperError) {
        if let rejection = state.control.value?.rejection, Optional(rejection.request).matches(number, scheduled) {
            guard let reason = rejection.reason else { throw error(.noNode, "run", "the request was withdrawn") }
            throw error(.invalidArgument, "run", reason)
        }
        if state.hasTaken(number, for: scheduled) {
            throw error(.noNode, "run", "the run is no longer in the job's history; check the instances' logs")
        }
    }

    /// Stores a request or joins the pending one, and returns its number.
    ///
    /// - Parameters:
    ///   - isDetached: Whether the caller does not wait for the run, so that its cancellation leaves the request
    ///     stored.
    ///   - number: The number of the caller's earlier request, which is not repeated if it has been started.
    private func submit(_ scheduled: Int64?, owner: Owner, isDetached: Bool, number: Int64? = nil)
        async throws(ZooKeeperError) -> Int64
    {
        guard !Task.isCancelled else { throw error(.cancelled, "run", "") }
        let submission = Promise<Result<Int64, ZooKeeperError>>()
        Task.detached {
            let result = await Result { () async throws(ZooKeeperError) in
                try await storeRequest(scheduled, owner: owner, isDetached: isDetached, number: number)
            }
            submission.resolve(result)
        }
        if let result = await submission.valueUnlessCancelled() { return try result.get() }

        // A caller that is cancelled must know whether there is a request to withdraw, so finish the write.
        let result = await Watchdog.waitForCleanup(on: client) { await submission.value() }
        if let result { return try result.get() }

        // The caller runs under the watchdog of a lock that has been lost. That watchdog is about to kill the process,
        // so the caller cannot wait any longer. The withdrawal gets only another grace period, and then continues in
        // the background.
        if !isDetached {
            await Watchdog.waitForCleanup(on: client) {
                guard case .success(let number) = await submission.value() else { return }
                await withdrawAfterCancellation(number, for: scheduled)
            }
        }
        var failure = error(.cancelled, "run", "")
        failure.outcomeIsUnknown = true
        throw failure
    }

    /// Writes a request or joins the pending one, and returns its number.
    ///
    /// - Parameter earlierNumber: The number of the caller's earlier request, if it has made one.
    private func storeRequest(_ scheduled: Int64?, owner: Owner, isDetached: Bool, number earlierNumber: Int64?)
        async throws(ZooKeeperError) -> Int64
    {
        // The closure runs again after a conflict or a lost response, and may then choose another number.
        var lastChosenNumber = earlierNumber
        try await change("run") { control, state throws(ZooKeeperError) in
            // A run that has started since the first read serves this caller too.
            if let lastChosenNumber, state.hasTaken(lastChosenNumber, for: scheduled) { return }
            // The history can have higher numbers than the control znode, if that has been deleted.
            let nextNumber = state.attempts.compactMap(\.request?.number).reduce(control.takenRequests, max) + 1
            var request =
                control.request ?? JobRequest(number: nextNumber, owner: owner, scheduled: scheduled, isDetached: false)
            lastChosenNumber = request.number
            guard request.scheduled == scheduled else {
                throw error(
                    .nodeExists, "run",
                    "\(request.owner) has requested a run for another period; wait for it, or withdraw it")
            }
            request.isDetached = request.isDetached || isDetached
            control.request = request
        }
        // The closure has run at least once, so there is always a number.
        return lastChosenNumber ?? 0
    }

    /// Withdraws a request, and returns `false` if an instance has started it.
    ///
    /// A detached request stays, because one of its callers does not wait for the run, and would not make it again.
    private func withdraw(_ number: Int64, for scheduled: Int64?) async throws(ZooKeeperError) -> Bool {
        var isStarted = false
        try await change("run") { control, state in
            isStarted = state.hasTaken(number, for: scheduled)
            if control.request.matches(number, scheduled), control.request?.isDetached == false {
                control.request = nil
            }
        }
        return !isStarted
    }

    /// Logs a failure, because the caller receives only its cancellation.
    private func withdrawAfterCancellation(_ number: Int64, for scheduled: Int64?) async {
        do throws(ZooKeeperError) {
            _ = try await withdraw(number, for: scheduled)
        } catch {
            client.reportLimited(
                .warning,
                "a cancelled request for a run could not be withdrawn, so the job may still run; withdraw it again",
                metadata: ["zookeeper.lock.path": "\(path)", "zookeeper.error": "\(error)"])
        }
    }
}

/// Measures how long the instances have had to start a requested run. It is stopped while any run is in progress.
private struct StartTimer {
    private let timeout: Duration
    /// `nil` while the timer is stopped.
    private(set) var deadline: ContinuousClock.Instant?

    init(_ timeout: Duration) {
        self.timeout = timeout.bounded
        restartIfStopped()
    }

    var hasExpired: Bool { deadline.map { ContinuousClock.now >= $0 } ?? false }

    mutating func stop() { deadline = nil }

    mutating func restartIfStopped() { deadline = deadline ?? .now + timeout }
}

extension JobRequest? {
    /// A number alone does not identify a request, because it is used again after a conflict or a withdrawal.
    fileprivate func matches(_ number: Int64, _ scheduled: Int64?) -> Bool {
        self?.number == number && self?.scheduled == scheduled
    }
}

extension JobState {
    /// Returns the run that the request has started, if it is in the history.
    ///
    /// - Parameter runs: The runs of this state's attempts, newest first.
    fileprivate func run(ofRequest number: Int64, for scheduled: Int64?, among runs: [JobRun]) -> JobRun? {
        let requests = attempts.reversed().map(\.request)
        return requests.firstIndex { $0.matches(number, scheduled) }.map { runs[$0] }
    }

    /// Returns whether an instance has started or rejected the request. One that has left the history is assumed to match.
    fileprivate func hasTaken(_ number: Int64, for scheduled: Int64?) -> Bool {
        let known = attempts.map(\.request) + [control.value?.rejection?.request]
        let latestTaken = control.value?.takenRequests ?? 0
        return latestTaken >= number && known.allSatisfy { $0?.number != number || $0.matches(number, scheduled) }
    }
}
