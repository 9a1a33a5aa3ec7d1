import Logging
import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Runs one instance of a scheduled job: waits for each period, takes the lock, and acts on the ``JobPolicy``.
struct JobRunner: Sendable {
    typealias Body = (Date, Lease) async throws -> Void

    /// What the instance does next.
    private enum Next: Sendable {
        case waitForNextPeriod(after: Int64)
        /// Waits for `delays` retry delays after a failed attempt.
        case retry(JobPeriod, failedAttempt: Int, delays: Int)
        case checkAgain
        case attempt(JobPeriod)
    }

    private let job: ScheduledJob
    private let origin: (file: String, line: Int)
    private let clock: any JobClock
    private let metrics: JobMetrics

    init(_ job: ScheduledJob, origin: (file: String, line: Int)) {
        (self.job, self.origin) = (job, origin)
        clock = job.options.clock ?? SystemJobClock()
        metrics = JobMetrics(job.path, client: job.client)
    }

    private var now: Int64 { clock.now.milliseconds }
    private var isStopping: Bool { Task.isCancelled || job.client.isShuttingDown || ServiceShutdown.hasBegun }

    func run(isolation: isolated (any Actor)?, _ body: Body) async throws {
        var policy = JobPolicy(
            startTime: now, maximumAttempts: job.options.maximumAttempts,
            makesUpMissedPeriod: job.options.makesUpMissedPeriod)
        while !isStopping {
            let next: Next
            do {
                next = try await pass(policy, isolation: isolation, body)
            } catch LockError.lost(_, let reason, _) {
                log(.warning, "a scheduled job lost its lock (\(reason))")
                continue
            } catch let error as LockError where error.isTimeout {
                log(
                    .warning,
                    "the outcome of a scheduled job could not be recorded in time, so the period may run again")
                continue
            } catch  where isStopping && error.isCancellation {
                return
            } catch LockError.session(let error) where error.code == .closed && isStopping {
                return
            }
            switch next {
            case .checkAgain, .attempt: break
            case .waitForNextPeriod(let time):
                guard let start = job.schedule.next(after: time) else { return }
                await sleep(until: start)
            case .retry(let period, let attempt, let delays):
                let delay = min(job.options.retryDelay, period.length.map { $0 / 10 } ?? .seconds(86_400)) * delays
                await sleep(until: min(now + delay.milliseconds, period.end ?? .max))
                policy.awaitedFailure = (period.start, attempt)
            }
        }
    }

    /// Makes one attempt for the current period, unless the policy rules it out.
    private func pass(_ policy: JobPolicy, isolation: isolated (any Actor)?, _ body: Body) async throws -> Next {
        // Most instances find the period complete, and need no lock to see that. An outdated record can only lead to an
        // unnecessary wait for the lock, or to a retry being left to the other instances.
        let next = decide(policy, try await job.ledger.read(.unlimited))
        guard case .attempt = next else { return next }
        return try await job.lock.withLock(isolation: isolation, file: origin.file, line: origin.line) { lease in
            guard !isStopping else { return .checkAgain }
            // The wait may have lasted into another period, so decide again.
            let record = try await job.ledger.read(.whileHeld(lease))
            let next = decide(policy, record)
            if let record, record.outcome == .running { reportInterruption(of: record) }
            guard case .attempt(let period) = next else { return next }
            return try await attempt(period, after: record, holding: lease, body)
        }
    }

    private func decide(_ policy: JobPolicy, _ record: JobRecord?) -> Next {
        metrics.report(record)
        let time = now
        guard let period = job.schedule.period(containing: time) else { return .waitForNextPeriod(after: time) }
        if let warning = record?.warning(ifAheadOf: period) { log(.warning, "\(warning)") }
        return switch policy.decision(for: period.start, given: record) {
        case .run: .attempt(period)
        case .delayRetry(let attempt): .retry(period, failedAttempt: attempt, delays: 1)
        case .skip: .waitForNextPeriod(after: time)
        }
    }

    private func attempt(_ period: JobPeriod, after record: JobRecord?, holding lease: Lease, _ body: Body) async throws
        -> Next
    {
        let attempt: JobLedger.Attempt
        do {
            attempt = try await job.ledger.begin(
                period, after: record, at: now, checksClock: job.options.clock == nil, holding: lease)
        } catch let error as JobLedger.ClockError {
            log(.error, "a scheduled job was skipped because of a wrong clock", ["zookeeper.error": "\(error)"])
            return .waitForNextPeriod(after: period.start)
        }
        metrics.report(attempt.record)
        var failure: String?
        do {
            try lease.checkHeld()
            try await body(Date(milliseconds: period.start), lease)
            // A body may return early because the loss has cancelled it. It may also have released the lease itself.
            try lease.checkHeld()
        } catch {
            failure = "\(lease.currentLoss().map { LockError.lost(job.path, $0, token: lease.fencingToken) } ?? error)"
        }
        // The application's work has ended, so it is not at fault if recording the outcome outlasts the lease.
        _ = lease.currentLoss(.ended)
        let number = attempt.record.attempt
        if let failure {
            let isLast = number >= job.options.maximumAttempts
            log(
                isLast ? .error : .warning,
                isLast ? "a scheduled job failed, and has no attempts left for this period" : "a scheduled job failed",
                ["zookeeper.job.attempt": "\(number)", "zookeeper.error": "\(failure)"])
        }
        try await job.ledger.finish(attempt, failure: failure, holding: lease)
        // The next pass reads the record again, which also updates the metrics.
        return failure == nil ? .checkAgain : .retry(period, failedAttempt: number, delays: 2)
    }

    /// Reports an attempt that has no outcome although its runner no longer holds the lock.
    private func reportInterruption(of record: JobRecord) {
        metrics.reportInterruption()
        let isLast = record.attempt >= job.options.maximumAttempts
        log(
            isLast ? .error : .warning,
            "a scheduled job's runner crashed or lost its lock\(isLast ? ", and its period has no attempts left" : "")",
            ["zookeeper.job.attempt": "\(record.attempt)", "zookeeper.job.owner": "\(record.owner)"])
    }

    /// Returns at `time`, or earlier if the task is cancelled, a shutdown begins or the session ends.
    private func sleep(until time: Int64) async {
        let wakeUp = Promise<Void>()
        let stopObserving = job.client.onShutdownOrSessionEnd { wakeUp.resolve(()) }
        defer { stopObserving() }
        await withDiscardingTaskGroup { group in
            group.addTask { [clock] in
                try? await clock.sleep(until: Date(milliseconds: time))
                wakeUp.resolve(())
            }
            await ServiceShutdown.observe {
                _ = await wakeUp.valueUnlessCancelled()
            } onShutdown: {
                wakeUp.resolve(())
            }
            group.cancelAll()
        }
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        job.client.configuration.logger.report(
            level, message, metadata: metadata.merging(["zookeeper.lock.path": "\(job.path)"]) { first, _ in first })
    }
}
