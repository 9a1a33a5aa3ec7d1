import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// The schedule, pause and recent runs of a scheduled job. See ``JobControl/status()``.
///
/// Other processes wrote the text in these values, so escape it for display.
public struct JobStatus: Hashable, Sendable {
    /// Why a job is paused.
    public struct Pause: Hashable, Sendable {
        /// The process that paused the job. Its ``Owner/label`` is the name of the user.
        public var owner: Owner
        /// The reason that the user gave.
        public var reason: String
        /// When the job was paused, according to the owner's clock.
        public var time: Date { Date(milliseconds: owner.entered) }

        init(_ pause: JobControlRecord.Pause) {
            owner = pause.owner
            reason = pause.reason
        }
    }

    /// A request for a run that no instance has started yet.
    public struct Request: Hashable, Sendable {
        /// The process that made the request. Its ``Owner/label`` is the name of the user.
        public var owner: Owner
        /// The period to run, or `nil` for the one that is current when the run starts.
        public var scheduledTime: Date?
    }

    /// A human-readable description of the schedule, or `nil` if no instance has published it.
    public var schedule: String?
    /// The start of the next period, or `nil` if there is none or the schedule is unknown.
    ///
    /// The instances update this time in each period. It is in the past if none is running, or if all of them are
    /// waiting for a run in progress, for their jitter, or for the end of a pause that began after that time. A paused
    /// job can also be up to 10 s behind.
    ///
    /// This time does not show a pending retry, and does not include the jitter.
    public var nextScheduledTime: Date?
    /// The pause, or `nil` if the job is not paused.
    public var pause: Pause?
    /// The pending request for a run, if there is one.
    public var request: Request?
    /// The last ten attempts, newest first.
    public var runs: [JobRun]

    /// The next period's jitter in milliseconds, if it has any.
    package var nextDelay: Int64?
    /// Whether another scheduler, such as cron, starts the runs.
    package var isExternal: Bool

    init(_ state: JobState, runs: [JobRun]) {
        let control = state.control.value
        schedule = control?.timetable?.schedule
        nextScheduledTime = control?.timetable?.next.map(Date.init(milliseconds:))
        nextDelay = control?.timetable?.delay
        pause = control?.pause.map(Pause.init)
        request = control?.request.map {
            Request(owner: $0.owner, scheduledTime: $0.scheduled.map(Date.init(milliseconds:)))
        }
        self.runs = runs
        isExternal = control?.timetable?.isExternal ?? false
    }
}

extension JobStore {
    /// Reads the job's state and its attempts, newest first, and finds out whether the latest one is still running.
    func readRuns() async throws(ZooKeeperError) -> (state: JobState, runs: [JobRun]) {
        var state = try await readState()
        var isHeld = false
        if let latest = state.attempts.last, latest.outcome == .running {
            isHeld = try await client.childrenIfExists(path)?.contains(latest.holder) ?? false
            if !isHeld {
                // The runner may have recorded its outcome between the two reads. A later attempt has only just started,
                // and checking that one too would never end if the job's periods are short.
                state = try await readState()
                isHeld = state.attempts.last?.holder != latest.holder
            }
        }
        return (state, state.attempts.reversed().enumerated().map { JobRun($1, isHeld: $0 == 0 && isHeld) })
    }
}
