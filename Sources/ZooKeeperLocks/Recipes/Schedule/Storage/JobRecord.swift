import ZooKeeper

/// One attempt to run a job. The znode `schedule` contains the attempt that decides the state of the latest period,
/// and ``JobHistory`` contains the recent ones.
///
/// In that znode, `scheduled` never decreases, which is why a completed period does not run again whatever the
/// instances' clocks say. Version 0.3.0 reads and replaces the znode too, so it must not depend on the optional fields
/// after `lastSuccess`, and they are missing from its records.
struct JobRecord: JobData {
    enum Outcome: String, Codable { case running, succeeded, failed }

    struct Stop: Hashable, Sendable, Codable {
        var owner: Owner
        var reason: String

        var summary: String { "stopped by \(owner)" + (reason.isEmpty ? "" : ": \(reason)") }
    }

    static let nodeName: String = ChildName.jobRecord
    /// The value of `counted` that marks a period as stopped. Version 0.4.0 drops `stop` when it rewrites a record, but
    /// keeps this count, and concludes from it that no attempts are left.
    private static let stoppedCount = 1_000_000_000

    private(set) var format: Int = Self.currentFormat
    var scheduled: Int64
    var attempt: Int
    var outcome = Outcome.running
    var owner: Owner
    /// The name of the runner's znode in the job's queue, which identifies the attempt.
    var holder: String
    var started: Int64
    var duration: Int64?
    var failure: String?
    var lastSuccess: Int64?
    /// How many of the period's attempts count towards the limit. Cancelled and requested ones do not.
    var counted: Int?
    /// Whether the attempt failed because its instance was stopping, or an operator stopped it.
    var isCancelled: Bool?
    /// The request that started the attempt, or `nil` if the schedule did.
    var request: JobRequest?
    /// Whether the runner watches for a stop. Up to 0.4.0, a runner cannot record its outcome if its record has changed.
    var acceptsStop: Bool?
    private(set) var stop: Stop?
    /// Versions before 0.8.0 omit this field, and drop it from the records that they rewrite.
    var job: JobIdentity?

    init(scheduled: Int64, attempt: Int, owner: Owner, holder: String, started: Int64) {
        self.scheduled = scheduled
        self.attempt = attempt
        self.owner = owner
        self.holder = holder
        self.started = started
    }

    var numbers: [Int64?] { [scheduled, Int64(attempt), started, duration, lastSuccess, Int64(countedAttempts)] }

    var countedAttempts: Int { counted ?? attempt }

    /// Whether the runner had version 0.3.0, which knows nothing about pauses, requests and timetables.
    var isFromOlderVersion: Bool { counted == nil }

    /// Whether an operator has stopped an attempt of this period, which then runs again only on request.
    var isPeriodStopped: Bool { countedAttempts >= Self.stoppedCount }

    /// Returns whether `period` has neither succeeded nor been followed by a later one.
    func isOpen(_ period: Int64) -> Bool {
        period > scheduled || (period == scheduled && outcome != .succeeded)
    }

    /// Returns whether another attempt may start for the period.
    func allowsAttempt(for period: Int64, maximumAttempts: Int) -> Bool {
        if period > scheduled { return true }
        return isOpen(period) && !isPeriodStopped && countedAttempts < maximumAttempts
    }

    /// Returns a warning if the recorded period is more than one period ahead of `period`, which ordinary clock skew
    /// does not explain.
    func warning(ifAheadOf period: JobPeriod) -> String? {
        guard let end = period.end, scheduled > end else { return nil }
        return "the job does not run, because it has already run for a period that starts in "
            + "\((scheduled - period.start) / 1000) s or less; check the clocks of its instances, and delete the znode "
            + "'\(Self.nodeName)' under the job's path to run it sooner"
    }

    /// Returns the record of this attempt after an operator has stopped it. It is running until its body has ended.
    func stopped(_ stop: Stop) -> JobRecord {
        var record = self
        record.stop = stop
        record.counted = Self.stoppedCount
        record.isCancelled = true
        record.failure = stop.summary.prefix(scalars: 1024)
        return record
    }

    /// Returns the record of this attempt after its body has ended.
    func finished(after duration: Duration, failure: String?, isCancelled: Bool) -> JobRecord {
        var record = self
        record.duration = duration.milliseconds
        record.outcome = failure == nil ? .succeeded : .failed
        // A stopped attempt keeps the stop as the description of its failure.
        if stop != nil, failure != nil { return record }
        // A stop that arrives after the body has succeeded has no effect, although it has marked the attempt as
        // cancelled.
        record.stop = nil
        record.isCancelled = nil
        record.failure = failure?.prefix(scalars: 1024)
        if failure == nil { record.lastSuccess = max(lastSuccess ?? scheduled, scheduled) }
        // An attempt that failed because its instance is stopping does not count towards the limit. A requested one
        // was never counted.
        if isCancelled, request == nil {
            record.isCancelled = true
            record.counted = countedAttempts - 1
        }
        return record
    }
}

extension String {
    func prefix(scalars count: Int) -> String { String(UnicodeScalarView(unicodeScalars.prefix(count))) }
}
