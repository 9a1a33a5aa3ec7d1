public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// Runs many scheduled jobs, whose keys and schedules can change at any time, with a limit on concurrent runs.
///
/// ```swift
/// let reports = try client.jobSet("/reports", maximumConcurrentRuns: 8)
/// try reports.setSchedules(["acme": .cron("0 2 * * *", in: .gmt)])
/// try await reports.run { key, scheduledTime, lease in try await report(key, scheduledTime) }
/// ```
///
/// The job of a key is an ordinary ``ScheduledJob`` at `path.appending(key:)`, with the same records and guarantees. See
/// <doc:JobSets>.
///
/// Copies of a set share its schedules. The schedules themselves are not stored, so every instance must set them.
///
/// An instance only tries a job's lock, and tries again when its queue is empty, so other code must not keep that lock busy.
/// It can report a period as missed if another instance starts that period at its very end.
///
/// An instance watches each job's `schedule-control` znode, until the session's watches total 750,000 bytes of paths. It
/// polls the remaining jobs every 10 s, or every 10 ms times the number of jobs if that is longer. Their periods start on
/// time, but a request, a resumption or another instance's retry can take that long to be noticed.
public struct JobSet: Sendable {
    /// The maximum number of keys in a set.
    public static let maximumCount: Int = 100_000

    /// The path under which each key has its job.
    public let path: NodePath
    /// The client whose session holds the locks of this instance's runs.
    public let client: ZooKeeperClient
    /// How many bodies one call of ``run(file:line:_:)`` runs concurrently.
    public let maximumConcurrentRuns: Int
    /// The options of every job in the set.
    public let options: ScheduledJob.Options

    let table: JobTable = JobTable()
    /// How long the znodes of a removed key are kept; see ``JobRemoval``.
    var retention: Duration = .seconds(3600)

    /// Creates an empty set at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(
        _ path: NodePath, client: ZooKeeperClient, maximumConcurrentRuns: Int = 8,
        options: ScheduledJob.Options = .init()
    ) throws(ZooKeeperError) {
        self.path = path
        self.client = client
        self.maximumConcurrentRuns = maximumConcurrentRuns
        self.options = options
        guard maximumConcurrentRuns >= 1 else {
            throw error("maximumConcurrentRuns must be at least 1, but is \(maximumConcurrentRuns)")
        }
        // This validates the path and the options.
        _ = try ScheduledJob(path, schedule: .onRequest, client: client, options: options)
    }

    /// Replaces all keys and their schedules. You can call this from any task, before or during ``run(file:line:_:)``.
    ///
    /// - A key with the same schedule as before is not affected.
    /// - A new or changed schedule applies to the periods that become due after this call. If a period of the previous
    ///   schedule is already due or waiting for its jitter, it gets its attempt first. If it ends while it waits for
    ///   room, the new schedule's current period can run instead.
    /// - A removed key gets no further run, but one that is starting or in progress finishes.
    /// - A key that returns before its znodes are deleted continues like a job after a restart, and otherwise as a new job.
    ///
    /// The call does not contact the servers.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidArgument` or `invalidPath` if a key or a schedule is invalid, or if
    ///   there are more than ``maximumCount`` keys. The error names the key, and the set does not change.
    public func setSchedules(_ schedules: [String: JobSchedule]) throws(ZooKeeperError) {
        guard schedules.count <= Self.maximumCount else {
            throw error(
                "a set can have at most \(Self.maximumCount) keys, but got \(schedules.count); use several sets")
        }
        let now = (options.clock?.now ?? Date()).milliseconds
        let previous = table.entries ?? [:]
        var entries: JobTable.Entries = Dictionary(minimumCapacity: schedules.count)
        var reloaded: [(ReloadableSchedule, JobSchedule)] = []
        for (key, schedule) in schedules {
            do throws(ZooKeeperError) {
                let jobPath = try path.appending(key: key)
                if let entry = previous[jobPath], entry.schedule.continues(as: schedule, at: now) {
                    entries[jobPath] = entry
                    reloaded.append((entry.schedule, schedule))
                    continue
                }
                let own = ReloadableSchedule(schedule)
                let job = try ScheduledJob(
                    jobPath, inSetAt: path, schedule: own.schedule, client: client, options: options)
                entries[jobPath] = JobTable.Entry(key: key, schedule: own, job: job, since: now)
            } catch {
                let name = key.prefix(scalars: 256).sanitized
                throw self.error("no schedule was changed, because of the key '\(name)': \(error.detail)", error.code)
            }
        }
        table.replace(with: entries, reloaded: reloaded, at: now)
    }

    /// Takes part in the set's jobs, and runs `body` for each period and requested run that this instance gets.
    ///
    /// The method returns when the calling task is cancelled, or when the client or the task's service shuts down. A
    /// graceful shutdown lets the running bodies finish. The method keeps retrying while the servers are unavailable.
    ///
    /// If one job cannot run, for example because a permission is missing or its record has an unknown format, the
    /// instance logs an error and tries that job again later. The other jobs continue.
    ///
    /// - Parameters:
    ///   - file: The caller's file, which identifies the set in log messages about its leases.
    ///   - line: The caller's line, which is logged with `file`.
    ///   - body: The work for one period of one key, as in ``ScheduledJob/run(isolation:file:line:_:)``.
    /// - Throws: ``LockError/session(_:)`` if the client is closed, or is running another set at the same path.
    public func run(
        file: String = #fileID, line: Int = #line,
        _ body: @escaping @Sendable (_ key: String, _ scheduledTime: Date, Lease) async throws -> Void
    ) async throws {
        try await JobSetInstance.run(self, origin: (file, line), body)
    }

    private func error(_ detail: String, _ code: ZooKeeperError.Code = .invalidArgument) -> ZooKeeperError {
        ZooKeeperError(code, operation: "job set", path: path, detail: detail)
    }
}

extension ZooKeeperClient {
    /// Returns an empty set of scheduled jobs under `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func jobSet(_ path: String, maximumConcurrentRuns: Int = 8, options: ScheduledJob.Options = .init())
        throws(ZooKeeperError) -> JobSet
    {
        try JobSet(NodePath(path), client: self, maximumConcurrentRuns: maximumConcurrentRuns, options: options)
    }
}
