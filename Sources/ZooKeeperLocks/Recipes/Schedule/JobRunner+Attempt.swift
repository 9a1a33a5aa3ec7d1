import Logging
import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

extension JobRunner {
    typealias Body = (Date, Lease) async throws -> Void

    private struct AttemptPlan {
        var period: JobPeriod
        @Boxed var request: JobRequest? = nil
        /// The timetable to publish with the start, if any.
        var timetable: JobTimetable?
        var now: Int64
    }

    /// Acquires the job's lock, and makes an attempt if one is still due.
    ///
    /// - Returns: `false` if an instance of a set has found the lock busy.
    @discardableResult mutating func attempt(_ body: Body, isolation: isolated (any Actor)?) async throws -> Bool {
        lockOutcome = .unknown
        let lock = job.lock
        let origin = origin
        // The client releases a lock whose task hangs before its work begins. With `preparesWork`, that still
        // applies during the reads that precede the attempt.
        func acquire(_ plan: CallPlan) async throws(LockError) -> LockQueue.BodyLease {
            LockQueue.BodyLease(
                lease: try await lock.acquire(plan, file: origin.file, line: origin.line), preparesWork: true)
        }
        let end: Void? = try await lock.client.runIfAvailable(
            { try await attemptIfDue(holding: $0, body) }, nil, isolation: isolation, acquire: acquire)
        return end != nil
    }

    /// Decides again, because the wait for the lock may have lasted into another period, and makes the attempt.
    private mutating func attemptIfDue(holding lease: Lease, _ body: Body) async throws {
        // The lock itself enforces `maximumHold` only in real time.
        if let clock = job.options.clock, let maximumHold = job.options.maximumHold {
            let limit = lease.limitHold(to: maximumHold, on: clock)
            // The closure of a watchdog can keep the lock after this method has returned.
            lease.holder.onRelease { limit.cancel() }
        }
        guard !isStopping, let (attempt, period) = try await begin(holding: lease) else { return }
        try await run(attempt, in: period, holding: lease, body)
    }

    /// Records the start of an attempt, or returns `nil` if none is due or one of the job's znodes has changed.
    private mutating func begin(holding lease: Lease) async throws -> (JobLedger.Attempt, JobPeriod)? {
        let current = try await read(holding: lease)
        guard let plan = planAttempt(from: current) else { return nil }
        guard let end = scheduleEnd(), plan.request != nil || plan.period.start <= end else { return nil }
        var state = JobState(control: current.control, history: current.history ?? Stored(), record: current.record)
        // Only an attempt needs the history. The start checks that none of the three znodes has changed since its read.
        if current.history == nil {
            state.history = try await lease.perform(on: job.path) { () async throws(ZooKeeperError) in
                try await store.read(JobHistory.self)
            }
        }
        do {
            let attempt = try await job.ledger.begin(
                plan.period, request: plan.request, timetable: plan.timetable, in: state, at: plan.now,
                checksClock: job.options.clock == nil, holding: lease)
            // The grant may already be collected, so the client could not release it if this task hung. After a
            // conflict, the instance therefore requests another.
            guard let attempt else { return nil }
            if let timetable = plan.timetable { timetables.recordPublished(timetable) }
            return (attempt, plan.period)
        } catch let error as JobLedger.ClockError {
            reporter.log(
                .error, "a scheduled job was skipped because of a wrong clock", ["zookeeper.error": "\(error)"])
            policy.recordWrongClock(at: plan.now)
            return nil
        }
    }

    @inline(never) private mutating func planAttempt(from current: JobSnapshot) -> AttemptPlan? {
        let (decision, timetable, now) = decide(current, holdsLock: true)
        guard case .run(let period, let request) = decision else {
            lockOutcome = .unneeded
            return nil
        }
        // A requested run does not show that the current period was attempted or skipped, which publishing implies.
        let publishes = request == nil && timetables.needsPublishing(timetable, over: current.control.value, at: now)
        return AttemptPlan(period: period, request: request, timetable: publishes ? timetable : nil, now: now)
    }

    /// Reads the job again, unless the previous snapshot is good enough to try a start.
    private mutating func read(holding lease: Lease) async throws(LockError) -> JobSnapshot {
        if needWithoutReading() != nil, let snapshot { return snapshot }
        policy.beginRead(at: readClock())
        return try await lease.perform(on: job.path) { () async throws(ZooKeeperError) in
            try await store.refresh(snapshot, watchLimit: watchLimit)
        }
    }

    /// Runs the body of an attempt whose start has been recorded, and records its outcome.
    private mutating func run(_ attempt: JobLedger.Attempt, in period: JobPeriod, holding lease: Lease, _ body: Body)
        async throws
    {
        reportStart(of: attempt)
        let stopObserver = StopObserver(of: attempt, in: job.ledger)
        // The record of the outcome fires the observer's watch, which would otherwise take a request to remove.
        defer { stopObserver.cancel() }
        var failure: String? = nil
        // Whether the attempt threw while its instance was stopping or its task was cancelled, or before its body ran.
        // It stays `false` if the body returns normally after an operator's stop, although that attempt fails too.
        var isCancelled: Bool = false
        var hasStarted: Bool = false
        do {
            try lease.checkHeld()
            hasStarted = true
            try await body(Date(milliseconds: period.start), lease)
            // A body may return early because the loss has cancelled it. It may also have released the lease itself.
            try lease.checkHeld()
            // A cancelled body may have left work undone, which fails the attempt. An operator's stop is handled below.
            if Task.isCancelled, stopObserver.stop == nil { throw CancellationError() }
        } catch {
            let loss = lease.currentLoss()
            failure = "\(loss.map { LockError.lost(job.path, $0, token: lease.fencingToken) } ?? error)"
            if let loss {
                isCancelled = loss == .clientClosed || !hasStarted
            } else {
                // This includes an operator's stop, which cancels the current task.
                isCancelled = isStopping
            }
        }
        stopObserver.recordEndOfBody()
        let now = readClock()
        if let summary = stopObserver.stop {
            // A body that returns after its cancellation may have left work undone.
            failure = summary
            reporter.log(
                .notice, "a run of a scheduled job was \(summary)",
                ["zookeeper.job.period": "\(period.start.timestamp)"])
        } else if let failure {
            reporter.reportFailure(failure, of: attempt.record, isCancelled: isCancelled)
            // A requested run is never retried.
            if !attempt.isRequested { policy.recordFailure(of: attempt.record, in: period, at: now) }
        }
        let duration =
            job.options.clock == nil ? attempt.duration : Duration.milliseconds(max(0, now - attempt.record.started))
        try await job.ledger.finish(
            attempt, failure: failure, isCancelled: isCancelled, after: duration, holding: lease)
        if attempt.isRequested {
            // A requested run that ends its period can change the job's record, which the other instances do not watch.
            let endsPeriod = failure == nil || stopObserver.stop != nil
            if endsPeriod { await wakeInstances() }
        } else if failure == nil {
            recordCompletion(of: attempt, after: duration)
        }
    }

    @inline(never) private mutating func recordCompletion(of attempt: JobLedger.Attempt, after duration: Duration) {
        var state = attempt.state
        state.update(attempt.record.finished(after: duration, failure: nil, isCancelled: false))
        // After an operator's late stop, these versions are too low, which only fails the next start.
        state.record.version = state.record.version.map { $0 &+ 1 }
        state.history.version = state.history.version.map { $0 &+ 1 }
        // The jobs of a set save the memory of the history.
        let history = job.setPath == nil ? state.history : nil
        lockOutcome = .completed(JobSnapshot(control: state.control, record: state.record, history: history))
    }

    @inline(never) private func reportStart(of attempt: JobLedger.Attempt) {
        // The metrics describe the job's record, which only a scheduled attempt enters when it starts.
        guard let request = attempt.record.request else {
            return reporter.metrics.report(attempt.record, isPaused: false)
        }
        reporter.log(
            .info, "starting a requested run of a scheduled job",
            [
                "zookeeper.job.period": "\(attempt.record.scheduled.timestamp)",
                "zookeeper.job.owner": "\(request.owner)",
            ])
    }

    /// Rewrites the control znode, so that every instance reads the job's record and updates its metrics.
    private func wakeInstances() async {
        // If this fails, they do so in their next period.
        guard let control = try? await store.read(JobControlRecord.self), let value = control.value else { return }
        _ = try? await store.replace(control, with: value, acl: job.options.acl)
    }
}
