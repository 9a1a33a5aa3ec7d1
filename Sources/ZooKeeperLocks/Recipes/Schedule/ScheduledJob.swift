public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// A job that runs on one of an application's instances in each period of a schedule.
///
/// ```swift
/// let job = try client.schedule("/jobs/report", every: .seconds(60))
/// try await job.run { scheduledTime, lease in
///     print("building the report for \(scheduledTime) with token \(lease.fencingToken)")
/// }
/// ```
///
/// A completed period runs again only on request, whatever the instances' clocks say. If the runner crashes or throws,
/// another instance retries the period, so the body must tolerate a partial earlier attempt. See <doc:ScheduledJobs>.
///
/// The instance whose clock is furthest ahead usually runs the job, and the others then wait until their clocks reach
/// the next period. To limit that gap, an instance skips a period and logs an error if it starts more than an hour, and
/// more than one period, after the ZooKeeper leader's current time. After a downtime, the first instance reports up to
/// 1,000 missed periods.
///
/// After a change of the schedule, the new one's current period runs only if the previous one missed a run or was
/// waiting for its jitter, and the previous one's retries do not continue. A client reports an error if one of the
/// job's znodes has a newer format or other data, and never overwrites or deletes it.
///
/// A requested run changes the `last_` gauges only if it ends a period. After a process's last instance has stopped,
/// its gauges keep their values until the job is removed, which a process watches for up to 200 jobs.
///
/// If the servers stop responding after the body has returned, the runner records the outcome later, even if its lease
/// ends in the meantime. A shutdown waits up to two session timeouts for that record, and the period may run again if
/// it stops waiting. A second client with a longer session timeout lets a job survive longer outages, but delays the
/// retry after a crash by that timeout.
///
/// An instance logs a skipped period as a warning, or as a notice if the job was paused. The metric
/// `zookeeper.job.skipped` also counts a period as `missed` if it ends before a cancelled attempt can be repeated.
///
/// Each run holds the job's lock, so two runs overlap only in the cases in which any two holders can.
public struct ScheduledJob: Sendable {
    /// The options for a scheduled job. Use the same ones on all instances.
    public struct Options: Sendable {
        /// A description of the application, which is stored with each run. See ``Owner/label``.
        public var label: String?
        /// The ACL for the job's znodes.
        public var acl: [ACL]
        /// How many attempts all instances together may make for one period. Must be at least 1. The default is 3.
        /// Requested runs do not count, and neither does an attempt that fails because its instance is stopping.
        public var maximumAttempts: Int
        /// How long to wait before retrying a body that has thrown an error. The default is 5 s, and the delay is
        /// limited to a tenth of the period. The instance that failed waits for one more such delay, so that another
        /// goes first.
        public var retryDelay: Duration
        /// If set, the delay doubles with each failed attempt of a period, from ``retryDelay`` up to this limit or a
        /// tenth of the period. The default is `nil`, which keeps the delay constant.
        public var maximumRetryDelay: Duration?
        /// How long after its scheduled time plus any jitter an attempt may still start, including a retry. Must be at least 1 s. The
        /// default is `nil`, which allows attempts until the period ends. Requested runs are exempt.
        public var maximumLateness: Duration?
        /// If set, each period's first attempt is delayed by less than this, and by at most half of the period, so that jobs
        /// with the same schedule do not start together. The job's path decides where in that range. The job behaves as if its
        /// schedule were shifted by that delay, so a period lasts until the next one's delay has ended, and ``maximumLateness``
        /// counts from the delayed start. The body still receives the scheduled time. Requested runs are not delayed.
        ///
        /// The delay is a fixed fraction that depends on the path without the client's chroot, so all instances agree
        /// on it. Do not shift the jobs' schedules instead, because that changes the scheduled times, and can repeat a
        /// period.
        ///
        /// - Make-up runs are not spread, because their periods are already due, so all of them begin when the instance
        ///   starts. During a delay, an instance makes up the previous period, and then runs the waiting one when it is
        ///   due. With ``makesUpMissedPeriod``, even a first deployment does so.
        /// - A period can start early, through a request or an instance with less jitter. It still completes only once,
        ///   but the previous period then gets no further attempt.
        /// - A deployment takes over a waiting period if that is the new schedule's current or next period. Otherwise
        ///   the new instance logs a warning, and runs its current period instead if that has a later scheduled time.
        /// - A removed or reduced jitter can still allow one late run. For its first attempt, ``maximumLateness``
        ///   counts from the old due time, and for its retries from the new one, which can rule them out.
        ///
        /// Evenly spaced periods keep their spacing. At least half of a period remains before the next one is due, even
        /// if the periods differ in length or a deployment changes the jitter. Retries, make-up runs, missed periods
        /// and pauses all follow the delayed times, but the job stores and reports the scheduled time without the
        /// delay.
        public var maximumJitter: Duration?
        /// Whether the job also runs the current period at its first deployment, and after a pause in which that period became
        /// due. The default is `false`. An instance always runs a current period that a restart has missed.
        public var makesUpMissedPeriod: Bool
        /// The time limit for one attempt, or `nil` for no limit. Without a limit, a body that hangs blocks all later
        /// periods. With a limit, a body that ignores its cancellation loses the lock, and overlaps the next run. See
        /// ``DistributedLock/Options/maximumHold``.
        public var maximumHold: Duration?
        /// The clock for the schedule and for the times in these options, or `nil` to use the system's wall clock.
        ///
        /// The schedule, the jitter, the retry delays, `maximumLateness` and `maximumHold` all follow this clock. If
        /// you set a clock, the job does not compare it with the servers' clock.
        public var clock: (any JobClock)?

        /// Creates options, with the default for each omitted argument.
        public init(
            label: String? = nil, acl: [ACL] = [.open], maximumAttempts: Int = 3, retryDelay: Duration = .seconds(5),
            makesUpMissedPeriod: Bool = false, maximumHold: Duration? = nil, clock: (any JobClock)? = nil,
            maximumRetryDelay: Duration? = nil, maximumLateness: Duration? = nil, maximumJitter: Duration? = nil
        ) {
            self.label = label
            self.acl = acl
            self.maximumAttempts = maximumAttempts
            self.retryDelay = retryDelay
            self.makesUpMissedPeriod = makesUpMissedPeriod
            self.maximumHold = maximumHold
            self.clock = clock
            self.maximumRetryDelay = maximumRetryDelay
            self.maximumLateness = maximumLateness
            self.maximumJitter = maximumJitter
        }

        /// Why the options are invalid, or `nil` if they are valid.
        fileprivate var problem: String? {
            if maximumAttempts < 1 { return "maximumAttempts must be at least 1, but is \(maximumAttempts)" }
            if retryDelay < .zero { return "retryDelay must not be negative, but is \(retryDelay)" }
            if let limit = maximumJitter, limit < .zero { return "maximumJitter must not be negative, but is \(limit)" }
            if let limit = maximumRetryDelay, limit < retryDelay {
                return "maximumRetryDelay must be at least retryDelay (\(retryDelay)), but is \(limit)"
            }
            for (name, limit) in [("maximumLateness", maximumLateness), ("maximumHold", maximumHold)] {
                if let limit, limit < .seconds(1) { return "\(name) must be at least 1 second, but is \(limit)" }
            }
            return nil
        }
    }

    /// The times at which the job runs.
    public let schedule: JobSchedule
    /// The options of this instance.
    public let options: Options
    let lock: DistributedLock
    let ledger: JobLedger
    /// The path of the ``JobSet`` that runs the job, if any.
    let setPath: NodePath?

    /// The path of the job, which is also the path of the lock that its runner holds.
    public var path: NodePath { lock.path }
    /// The client whose session holds that lock.
    public var client: ZooKeeperClient { lock.client }

    /// Creates a job at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(
        _ path: NodePath, schedule: JobSchedule, client: ZooKeeperClient, options: Options = Options()
    ) throws(ZooKeeperError) {
        try self.init(path, inSetAt: nil, schedule: schedule, client: client, options: options)
    }

    init(_ path: NodePath, inSetAt setPath: NodePath?, schedule: JobSchedule, client: ZooKeeperClient, options: Options)
        throws(ZooKeeperError)
    {
        let now = (options.clock?.now ?? Date()).milliseconds
        var problem = schedule.problem ?? options.problem
        // A schedule that has ended is valid, so look for a date in the past too.
        if problem == nil, !schedule.isOnRequest, schedule.next(after: now) == nil,
            schedule.period(containing: now) == nil
        {
            problem =
                "the schedule has no dates (\(schedule.summary)); check that such a date exists, and that no component is negative"
        }
        if let problem { throw ZooKeeperError(.invalidArgument, operation: "schedule", path: path, detail: problem) }
        // The lock's own limit uses real time, so the runner applies the limit for another clock.
        let configuration = QueueConfiguration(
            label: options.label, acl: options.acl,
            maximumHold: options.clock == nil ? options.maximumHold : nil, leavesBusyQueue: setPath != nil,
            isLongRunning: true, recipe: .job,
            metricsPath: setPath)
        lock = try DistributedLock(path, client: client, configuration: configuration)
        ledger = try JobLedger(path, client: client, label: options.label, acl: options.acl)
        self.schedule = schedule
        self.options = options
        self.setPath = setPath
    }

    /// Takes part in the job, and runs `body` for each period and requested run that this instance gets.
    ///
    /// The method returns when the calling task is cancelled, when the client or the task's service shuts down, or when
    /// a schedule other than ``JobSchedule/onRequest`` has no more dates. A graceful shutdown lets a running body
    /// finish. The method keeps retrying while the servers are unavailable.
    ///
    /// A client runs only one job at a path. Only calls on the same value, or on copies of it, count as one job.
    ///
    /// - Parameters:
    ///   - isolation: The actor on which `body` runs. Defaults to the caller's actor.
    ///   - file: The caller's file, which identifies the job in log messages about its lease.
    ///   - line: The caller's line, which is logged with `file`.
    ///   - body: The work for one period. It receives the period's scheduled time and the lease, and is cancelled if
    ///     the lease is lost or an operator stops the run. Returning completes the period, unless the body was
    ///     cancelled. Its errors are logged and recorded, but not rethrown.
    /// - Throws: ``LockError/session(_:)`` if a permission is missing, the client is closed, the job's record has an
    ///   unknown format, or the client is running another job at the same path.
    public func run(
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (_ scheduledTime: Date, Lease) async throws -> Void
    ) async throws {
        try await run(body, origin: (file, line), outlivesSchedule: schedule.isOnRequest, isolation: isolation)
    }

    /// Returns the latest run on any instance, or `nil` if the job has never run.
    ///
    /// - Throws: The same errors as ``ZooKeeper/ZooKeeperClient/lastRun(ofJobAt:)``.
    public func lastRun() async throws(ZooKeeperError) -> JobRun? { try await client.lastRun(ofJobAt: path) }
}

extension ZooKeeperClient {
    /// Returns the job at `path` that runs at every multiple of `interval` since the Unix epoch.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func schedule(
        _ path: String, every interval: Duration, options: ScheduledJob.Options = .init()
    ) throws(ZooKeeperError) -> ScheduledJob {
        try schedule(path, on: .every(interval), options: options)
    }

    /// Returns the job at `path` that runs on the given schedule.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func schedule(
        _ path: String, on schedule: JobSchedule, options: ScheduledJob.Options = .init()
    ) throws(ZooKeeperError) -> ScheduledJob {
        try ScheduledJob(NodePath(path), schedule: schedule, client: self, options: options)
    }

    /// Returns the job at `path` that runs at every multiple of `interval` since the Unix epoch.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func schedule(
        _ path: NodePath, every interval: Duration, options: ScheduledJob.Options = .init()
    ) throws(ZooKeeperError) -> ScheduledJob {
        try schedule(path, on: .every(interval), options: options)
    }

    /// Returns the job at `path` that runs on the given schedule.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func schedule(
        _ path: NodePath, on schedule: JobSchedule, options: ScheduledJob.Options = .init()
    ) throws(ZooKeeperError) -> ScheduledJob {
        try ScheduledJob(path, schedule: schedule, client: self, options: options)
    }
}
