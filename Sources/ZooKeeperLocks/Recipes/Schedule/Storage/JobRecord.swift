import ZooKeeper

/// One attempt to run a job. The znode `schedule` contains the attempt that decides the state of the latest period,
/// and ``JobHistory`` contains the recent ones.
///
/// In that znode, `scheduled` never decreases, which is why a completed period does not run again whatever the
/// instances' clocks say. Version 0.3.0 reads and replaces the znode too, so it must not depend on the optional fields
/// after `lastSuccess`, and they are missing from its records.
struct JobRecord: JobData {
    enum Outcome: String, Codable { case running, succeeded, failed }

    static let nodeName = "schedule"

    private var format = Self.currentFormat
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
    /// Whether the attempt failed because its instance was stopping.
    var isCancelled: Bool?
    /// The request that started the attempt, or `nil` if the schedule did.
    var request: JobRequest?

    init(scheduled: Int64, attempt: Int, owner: Owner, holder: String, started: Int64) {
        (self.scheduled, self.attempt, self.owner) = (scheduled, attempt, owner)
        (self.holder, self.started) = (holder, started)
    }

    var numbers: [Int64?] { [scheduled, Int64(attempt), started, duration, lastSuccess, Int64(countedAttempts)] }

    var countedAttempts: Int { counted ?? attempt }

    /// Whether the runner had version 0.3.0, which knows nothing about pauses, requests and timetables.
    var isFromOlderVersion: Bool { counted == nil }

    /// Returns whether another attempt may start for the period.
    func allowsAttempt(for period: Int64, maximumAttempts: Int) -> Bool {
        period > scheduled || period == scheduled && outcome != .succeeded && countedAttempts < maximumAttempts
    }

    /// Returns a warning if the recorded period is more than one period ahead of `period`, which ordinary clock skew
    /// does not explain.
    func warning(ifAheadOf period: JobPeriod) -> String? {
        guard let end = period.end, scheduled > end else { return nil }
        return "the job does not run, because it has already run for a period that starts in "
            + "\((scheduled - period.start) / 1000) s or less; check the clocks of its instances, and delete the znode "
            + "'\(Self.nodeName)' under the job's path to run it sooner"
    }

    /// Returns the record of this attempt after its body has ended.
    func finished(after duration: Duration, failure: String?, isCancelled: Bool) -> JobRecord {
        var record = self
        record.duration = duration.milliseconds
        record.outcome = failure == nil ? .succeeded : .failed
        record.failure = failure?.prefix(scalars: 1024)
        if failure == nil { record.lastSuccess = max(lastSuccess ?? scheduled, scheduled) }
        if isCancelled, request == nil { (record.isCancelled, record.counted) = (true, countedAttempts - 1) }
        return record
    }
}

extension String {
    func prefix(scalars count: Int) -> String { String(UnicodeScalarView(unicodeScalars.prefix(count))) }
}
