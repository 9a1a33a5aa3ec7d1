package import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// A scheduled job and its latest run, for `zklock`. Times are milliseconds since 1970.
package struct JobSummary: Sendable {
    package let path: NodePath
    package let run: JobRun

    package var scheduled: Int64 { run.scheduledTime.milliseconds }
    package var started: Int64 { run.startTime.milliseconds }
    package var lastSuccess: Int64? { run.lastSuccess?.milliseconds }
}

extension JobLedger.Attempt {
    /// The start of the attempt's period, in milliseconds since 1970.
    package var scheduled: Int64 { record.scheduled }
}

extension QueueSnapshot {
    /// The name of the child znode that contains the record of a scheduled job.
    package static var jobRecordName: String { JobRecord.nodeName }
}

extension ZooKeeperClient {
    /// Returns the jobs at `paths`, in the same order. A path is omitted if its record is missing or unreadable, or
    /// contains other data.
    ///
    /// - Parameter onUnknownRecord: Called with the error for each record that this version cannot decode.
    package func jobs(at paths: [NodePath], onUnknownRecord: (ZooKeeperError) -> Void) async throws(ZooKeeperError)
        -> [JobSummary]
    {
        var jobs: [JobSummary] = []
        for path in paths {
            do {
                if let run = try await lastRun(ofJobAt: path) { jobs.append(JobSummary(path: path, run: run)) }
            } catch {
                if error.code == .invalidArgument { onUnknownRecord(error) }
                guard [.invalidArgument, .invalidPath, .notAuthorized, .noNode].contains(error.code) else {
                    throw error
                }
            }
        }
        return jobs
    }

    /// Returns whether the current period of the job at `path` is complete, or a later one has started. This needs no
    /// lock, because neither condition can become false again.
    package func isCurrentPeriodComplete(
        ofJobAt path: NodePath, on schedule: JobSchedule, onWarning: (String) -> Void
    ) async throws(ZooKeeperError) -> Bool {
        let node = try path.appending(JobRecord.nodeName)
        guard let record = try JobRecord(try await getIfExists(node)?.data ?? [], at: node),
            let period = schedule.period(containing: Date().milliseconds)
        else { return false }
        if let warning = record.warning(ifAheadOf: period) { onWarning(warning) }
        return !record.allowsAttempt(for: period.start, maximumAttempts: .max)
    }
}
