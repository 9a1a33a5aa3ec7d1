import Logging
import ZooKeeper

/// Something that an instance of a job logs, and may count.
enum JobNotice: Equatable, Sendable {
    enum SkipReason: String, CaseIterable, Sendable { case missed, late, paused }

    /// No further attempt is made for `count` periods, although they are not complete.
    case skipped(from: Int64, count: Int, SkipReason)
    /// The period has ended before its failed or cancelled attempt could be repeated.
    case unfinished(period: Int64)
    /// The attempt has no outcome although its runner no longer holds the lock.
    case interrupted(JobRecord, isLast: Bool)
    case paused(JobControlRecord.Pause)
    case resumed
    case removed
    case recordIsAhead(String)
    case scheduleChanged(from: String)
    /// The previous schedule was waiting for the delay of this period, which the new one does not run.
    case dropped(period: Int64)
    case schedulesDiffer(other: String)
}

/// Writes the log messages and metrics of one instance of a job.
struct JobReporter: Sendable {
    let metrics: JobMetrics
    private let job: ScheduledJob

    init(_ job: ScheduledJob, metrics: JobMetrics) {
        self.job = job
        self.metrics = metrics
    }

    func report(_ notice: JobNotice) {
        switch notice {
        case .skipped(let start, let count, let reason): reportSkip(from: start, count: count, reason)
        case .unfinished(let period):
            metrics.countSkipped(1, .missed)
            log(
                .warning, "a period of a scheduled job has ended before its unsuccessful attempt could be repeated",
                ["zookeeper.job.period": "\(period.timestamp)", "zookeeper.job.periods": "1"])
        case .interrupted(let record, let isLast):
            metrics.reportInterruption()
            log(
                isLast ? .error : .warning,
                "a scheduled job's runner crashed or lost its lock\(isLast ? ", and its period has no attempts left" : "")",
                [
                    "zookeeper.job.period": "\(record.scheduled.timestamp)",
                    "zookeeper.job.attempt": "\(record.attempt)",
                    "zookeeper.job.owner": "\(record.owner)",
                ])
        case .paused(let pause):
            log(
                .notice, "a scheduled job is paused",
                ["zookeeper.job.owner": "\(pause.owner)", "zookeeper.job.reason": "\(pause.reason)"])
        case .resumed: log(.notice, "a scheduled job was resumed")
        case .removed:
            log(.warning, "a scheduled job was removed, but this instance will create it again in its next period")
        case .recordIsAhead(let warning): log(.warning, "\(warning)")
        case .scheduleChanged(let previous):
            log(
                level(ofChange: .notice),
                "a job's schedule changes from '\(previous)' to '\(job.schedule.summary)'")
        case .dropped(let period):
            log(
                .warning,
                """
                a job's new schedule drops a period that was waiting for its jitter; check the job's history, and \
                request a run only if no other has replaced it
                """, ["zookeeper.job.period": "\(period.timestamp)"])
        case .schedulesDiffer(let other):
            log(
                level(ofChange: .warning),
                """
                the instances of a job have different schedules, so it runs at the times of both: this instance uses \
                '\(job.schedule.summary)' and another uses '\(other)'; deploy one schedule to all instances
                """)
        }
    }

    /// The schedules of a set change routinely, and on one instance after the other.
    private func level(ofChange level: Logger.Level) -> Logger.Level { job.setPath == nil ? level : .debug }

    private func reportSkip(from start: Int64, count: Int, _ reason: JobNotice.SkipReason) {
        metrics.countSkipped(count, reason)
        let message: Logger.Message =
            switch reason {
            case .missed:
                "a scheduled job missed a period, because no instance was running, had room for it, or could acquire its lock"
            case .late: "a scheduled job skipped a period, because it is later than maximumLateness allows"
            case .paused: "a scheduled job skipped a period, because it is paused"
            }
        log(
            reason == .paused ? .notice : .warning, message,
            ["zookeeper.job.period": "\(start.timestamp)", "zookeeper.job.periods": "\(count)"])
    }

    func reportFailure(_ failure: String, of attempt: JobRecord, isCancelled: Bool) {
        let isLast = attempt.countedAttempts >= job.options.maximumAttempts
        let (level, message): (Logger.Level, Logger.Message) =
            if attempt.request != nil {
                (.warning, "a requested run of a scheduled job failed")
            } else if isCancelled {
                (
                    .notice,
                    "a scheduled job was stopped with its instance; the attempt is repeated only if an instance with the same schedule can start it before the period ends"
                )
            } else if isLast {
                (.error, "a scheduled job failed, and has no attempts left for this period")
            } else {
                (.warning, "a scheduled job failed")
            }
        log(
            level, message,
            [
                "zookeeper.job.period": "\(attempt.scheduled.timestamp)", "zookeeper.job.attempt": "\(attempt.attempt)",
                "zookeeper.error": "\(failure)",
            ])
    }

    func log(_ level: Logger.Level, _ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        job.client.configuration.logger.report(
            level, message, metadata: metadata.merging(["zookeeper.lock.path": "\(job.path)"]) { first, _ in first })
    }
}
