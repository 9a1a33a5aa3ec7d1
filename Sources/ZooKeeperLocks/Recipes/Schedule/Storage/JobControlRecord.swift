/// What operators and the instances of a job tell each other. Every instance watches this znode.
struct JobControlRecord: JobData {
    struct Pause: Hashable, Sendable, Codable {
        var owner: Owner
        var reason: String
    }

    /// When a pause began and ended, on the operators' clocks.
    struct PauseTimes: Hashable, Sendable, Codable {
        var start: Int64
        var end: Int64?

        func contains(_ time: Int64) -> Bool { start <= time && time < (end ?? .max) }
    }

    struct Rejection: Hashable, Sendable, Codable {
        var request: JobRequest
        /// Why an instance has rejected the request, or `nil` if an operator has withdrawn it.
        var reason: String?
    }

    /// Whether the key of a job that a ``JobSet`` has run is still in use; see ``JobRemoval``.
    enum Membership: String, Sendable, Codable { case present, absent }

    static let nodeName: String = ChildName.jobControl
    private static let maximumEarlierPauses: Int = 9

    private(set) var format: Int = Self.currentFormat
    var timetable: JobTimetable?
    private(set) var pause: Pause?
    /// Version 0.4.0 drops this field whenever it writes the znode.
    private var pauseTimes: PauseTimes?
    /// The pauses before that one, oldest first. Versions up to 2.0.0 drop this field whenever they write the znode.
    private var earlierPauses: [PauseTimes]?
    /// The request that no instance has started yet.
    var request: JobRequest?
    /// The number of the latest request that has been started or rejected.
    private(set) var takenRequests: Int64 = 0
    /// The latest request that will not run, for the callers that wait for it.
    private(set) var rejection: Rejection?
    /// Versions up to 2.0.0 drop this field whenever they write the znode, which protects the job from the sweep.
    var membership: Membership?

    var numbers: [Int64?] {
        [timetable?.next, timetable?.delay, timetable?.since, request?.number, request?.scheduled, takenRequests]
    }

    /// The times of the current pause, or else of the previous one.
    var latestPause: PauseTimes? { pauseTimes ?? pause.map { PauseTimes(start: $0.owner.entered) } }

    /// The times of the recent pauses, for instances that were busy or not running then.
    var pauses: [PauseTimes] { (earlierPauses ?? []) + [latestPause].compactMap(\.self) }

    /// Returns whether the job has been paused or resumed since `earlier` was read.
    func hasChangedPause(since earlier: JobControlRecord) -> Bool {
        if pause != earlier.pause { return true }
        return pauseTimes != nil && pauseTimes != earlier.pauseTimes
    }

    /// Returns whether a request has been started, rejected or withdrawn since `earlier` was read.
    func hasTakenRequest(since earlier: JobControlRecord) -> Bool { takenRequests > earlier.takenRequests }

    mutating func beginPause(_ new: Pause, at now: Int64) {
        if pause == nil, latestPause != nil { earlierPauses = pauses.suffix(Self.maximumEarlierPauses) }
        // A pause that is already in effect only gets another owner and reason.
        pauseTimes = pause == nil ? PauseTimes(start: now) : latestPause
        pause = new
    }

    mutating func endPause(at now: Int64) {
        guard pause != nil else { return }
        pauseTimes = latestPause.map { PauseTimes(start: $0.start, end: now) }
        pause = nil
    }

    mutating func take(_ request: JobRequest) {
        self.request = nil
        takenRequests = request.number
    }

    mutating func reject(_ request: JobRequest, reason: String?) {
        take(request)
        rejection = Rejection(request: request, reason: reason)
    }
}

/// A request for a run. All callers that make one before an instance starts it share the same request.
struct JobRequest: Hashable, Sendable, Codable {
    /// The number of a request that the runner made itself, and that was therefore never pending.
    static let runnersOwnNumber: Int64 = 0

    /// Counted from 1, or ``runnersOwnNumber``.
    var number: Int64
    var owner: Owner
    /// The period to run, or `nil` for the one that is current when the run starts.
    var scheduled: Int64?
    /// Whether one of the callers does not wait for the run. The others then do not withdraw the request.
    var isDetached: Bool
}

/// A schedule as other processes see it. An instance publishes it when it starts, and once in each period.
struct JobTimetable: Hashable, Sendable, Codable {
    /// The description of the schedule.
    var schedule: String
    /// The start of the next period, or `nil` if there is none.
    var next: Int64?
    /// When this schedule replaced one that had missed nothing. The periods that are scheduled earlier were therefore
    /// not missed either.
    var since: Int64?
    /// Whether another scheduler, such as cron, starts the runs.
    var isExternal = false
    /// The next period's jitter, if it has any. Versions before 1.0.0 drop this field whenever they write the znode.
    var delay: Int64?

    /// When the next period's first attempt is due.
    var due: Int64? { next.map { $0 + (delay ?? 0) } }

    /// Returns whether the next period is scheduled at or before `time`.
    func announces(periodUpTo time: Int64) -> Bool { next.map { $0 <= time } ?? false }

    /// Returns whether the next period's scheduled time has come, but not its due time.
    func isWaitingForDelay(at now: Int64) -> Bool {
        guard let next, let due else { return false }
        return next <= now && now < due
    }
}
