package import ZooKeeper

/// A scheduled job and its latest run, for `zklock`.
package struct JobSummary: Sendable {
    package let path: NodePath
    /// `nil` if the job has never run.
    package let run: JobRun?
    package let pause: JobStatus.Pause?
}

extension ZooKeeperClient {
    /// Returns the jobs at `paths`, in the same order. A path is omitted if it has no job, or if the job's znodes are
    /// unreadable or contain other data.
    ///
    /// - Parameter onUnknownRecord: Called with the error for each record that this version cannot decode.
    package func jobs(at paths: [NodePath], onUnknownRecord: (ZooKeeperError) -> Void) async throws(ZooKeeperError)
        -> [JobSummary]
    {
        var jobs: [JobSummary] = []
        for path in paths {
            do {
                guard let status = try await jobControl(path).status() else { continue }
                jobs.append(JobSummary(path: path, run: status.runs.first, pause: status.pause))
            } catch {
                switch error.code {
                // One of the znodes contains other data.
                case .invalidArgument: onUnknownRecord(error)
                // The path is too long for a job's znodes, unreadable or deleted.
                case .invalidPath, .notAuthorized, .noNode: break
                default: throw error
                }
            }
        }
        return jobs
    }
}
