import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// Formats the latest runs of scheduled jobs as a human-readable table and as JSON.
enum JobText {
    static func table(_ jobs: [JobSummary]) -> String {
        var rows = [["JOB", "SCHEDULED", "OUTCOME", "ATTEMPT", "DURATION", "LAST SUCCESS", "RUN BY"]]
        if jobs.contains(where: { $0.run.failure != nil }) { rows[0].append("ERROR") }
        for job in jobs {
            let run = job.run
            let cells: [String] = [
                job.path.string, timestamp(job.scheduled), run.outcome.rawValue, "\(run.attempt)",
                run.duration?.brief ?? "-", job.lastSuccess.map(timestamp) ?? "never", "\(run.owner)",
            ]
            rows.append(cells + (run.failure.map { [$0] } ?? []))
        }
        return QueueText.aligned(rows)
    }

    static func line(_ job: JobSummary) -> JSONLine {
        let run = job.run
        var line = JSONLine()
        line.add("path", job.path.string)
        line.add("scheduledMs", job.scheduled)
        line.add("startedMs", job.started)
        line.add("outcome", run.outcome.rawValue)
        line.add("attempt", run.attempt)
        if let duration = run.duration { line.add("durationMs", duration) }
        if let failure = run.failure { line.add("error", failure) }
        if let lastSuccess = job.lastSuccess { line.add("lastSuccessMs", lastSuccess) }
        line.add("host", run.owner.host)
        line.add("pid", Int(run.owner.pid))
        if let label = run.owner.label { line.add("label", label) }
        return line
    }

    /// Formats milliseconds since 1970 as a UTC time, such as `2027-01-31T02:00:00Z`.
    private static func timestamp(_ milliseconds: Int64) -> String {
        var (time, parts) = (time_t(milliseconds / 1000), tm())
        gmtime_r(&time, &parts)
        func joined(_ numbers: [Int32], by separator: String) -> String {
            numbers.map { (0..<10).contains($0) ? "0\($0)" : "\($0)" }.joined(separator: separator)
        }
        let date = joined([parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday], by: "-")
        return "\(date)T\(joined([parts.tm_hour, parts.tm_min, parts.tm_sec], by: ":"))Z"
    }
}
