/// What operators and the instances of a job tell each other. Every instance watches this znode.
struct JobControlRecord: JobData {
    struct Pause: Hashable, Sendable, Codable {
        var owner: Owner
        var reason: String
    }

    struct Rejection: Hashable, Sendable, Codable {
        var request: JobRequest
        /// Why an instance has rejected the request, or `nil` if an operator has withdrawn it.
        var reason: String?
    }

    static let nodeName = "schedule-control"

    private var format = Self.currentFormat
    var timetable: JobTimetable?
    var pause: Pause?
    /// The request that no instance has started yet.
    var request: JobRequest?
    /// The number of the latest request that has been started or rejected.
    private(set) var takenRequests: Int64 = 0
    /// The latest request that will not run, for the callers that wait for it.
    private(set) var rejection: Rejection?

    var numbers: [Int64?] {
        [timetable?.next, timetable?.since, request?.number, request?.scheduled, takenRequests]
    }

    mutating func take(_ request: JobRequest) { (self.request, takenRequests) = (nil, request.number) }

    mutating func reject(_ request: JobRequest, reason: String?) {
        take(request)
        rejection = Rejection(request: request, reason: reason)
    }
}

/// A request for a run. All callers that make one before an instance starts it share the same request.
struct JobRequest: Hashable, Sendable, Codable {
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
    /// When this schedule replaced one that had missed nothing. Its earlier periods were therefore not missed either.
    var since: Int64?
    /// Whether another scheduler, such as cron, starts the runs.
    var isExternal = false
}
