public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// An attempt to run a scheduled job, on any instance.
public struct JobRun: Hashable, Sendable {
    /// How an attempt has ended.
    public enum Outcome: String, Hashable, Sendable {
        /// The attempt has not ended yet.
        case running
        /// The body returned, so the period is complete.
        case succeeded
        /// The body threw an error, or the run was stopped; see ``JobRun/stop``.
        case failed
        /// The runner crashed or lost its lock before it could record an outcome.
        case interrupted
    }

    /// Who stopped a run, and why.
    public struct Stop: Hashable, Sendable {
        /// The process that stopped the run. Its ``Owner/label`` is the name of the user.
        public var owner: Owner
        /// The reason that the user gave.
        public var reason: String
    }

    /// The start of the period that the attempt belongs to.
    public var scheduledTime: Date
    /// The number of the attempt within its period, starting from 1.
    public var attempt: Int
    /// The process that made the attempt.
    public var owner: Owner
    /// When the attempt started, according to its owner's clock.
    public var startTime: Date
    /// How the attempt has ended.
    public var outcome: Outcome
    /// How long the body ran, or `nil` if the attempt is running or was interrupted.
    public var duration: Duration?
    /// The description of the error or the stop, if any. Another process wrote this text, so escape it for display.
    public var failure: String?
    /// The scheduled time of the latest period that was completed, or `nil` if none has been.
    public var lastSuccess: Date?
    /// The process that requested the run, or `nil` if the schedule started it. Its ``Owner/label`` is the name of the
    /// user. See ``JobControl/run(for:by:startTimeout:)``.
    public var requestedBy: Owner?
    /// Who stopped the run, or `nil` if it was not stopped. See ``JobControl/stop(reason:by:timeout:)``.
    public var stop: Stop?
}

extension ZooKeeperClient {
    /// Returns the latest run of the scheduled job at `path`, or `nil` if the job has never run.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidArgument` if the job's record has an unknown format, or one of
    ///   the errors common to all requests.
    public func lastRun(ofJobAt path: NodePath) async throws(ZooKeeperError) -> JobRun? {
        try await JobStore(path, client: self).readRuns().runs.first
    }

    /// Returns the latest run of the scheduled job at `path`, or `nil` if the job has never run.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func lastRun(ofJobAt path: String) async throws(ZooKeeperError) -> JobRun? {
        try await lastRun(ofJobAt: NodePath(path))
    }
}

extension JobRun {
    init(_ record: JobRecord, isHeld: Bool) {
        let outcome: Outcome =
            switch record.outcome {
            case .running: isHeld ? .running : .interrupted
            case .succeeded: .succeeded
            case .failed: .failed
            }
        self.init(
            scheduledTime: Date(milliseconds: record.scheduled), attempt: record.attempt, owner: record.owner,
            startTime: Date(milliseconds: record.started), outcome: outcome,
            duration: record.duration.map(Duration.milliseconds), failure: record.failure,
            lastSuccess: record.lastSuccess.map(Date.init(milliseconds:)), requestedBy: record.request?.owner,
            stop: record.stop.map { Stop(owner: $0.owner, reason: $0.reason) })
    }
}
