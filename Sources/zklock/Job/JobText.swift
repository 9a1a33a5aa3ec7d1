import FoundationEssentials
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Formats scheduled jobs and their runs as human-readable text and as JSON.
enum JobText {
    // MARK: Text

    /// Returns the latest run of each job, as `zklock ls` shows it.
    static func table(_ jobs: [JobSummary]) -> String {
        var rows = [["JOB", "SCHEDULED", "OUTCOME", "ATTEMPT", "DURATION", "LAST SUCCESS", "RUN BY"]]
        if jobs.contains(where: { $0.run?.failure != nil }) { rows[0].append("ERROR") }
        for job in jobs {
            guard let run = job.run else {
                rows.append([job.path.string, "-", "-", "-", "-", "never", "-"])
                continue
            }
            let cells: [String] = [
                job.path.string, timestamp(run.scheduledTime), state(run), "\(run.attempt)",
                run.duration?.brief ?? "-", run.lastSuccess.map(timestamp) ?? "never", "\(run.owner)",
            ]
            rows.append(cells + (run.failure.map { [$0] } ?? []))
        }
        return QueueText.aligned(rows)
    }

    /// Returns the output of `zklock job show`.
    static func page(_ status: JobStatus, at path: NodePath, now: Date = Date()) -> String {
        let schedule = status.schedule.map { $0 + (status.isExternal ? ", started by zklock run --once-per" : "") }
        var rows = [
            ["Job:", path.string], ["Schedule:", schedule ?? "unknown"],
            ["State:", status.pause.map(describe) ?? "active"],
            [status.isExternal ? "Next period:" : "Next run:", nextRun(status, now: now)],
        ]
        rows += LaterRuns.rows(status, now: now)
        rows.append(["Last success:", status.runs.first?.lastSuccess.map(timestamp) ?? "never"])
        if let request = status.request {
            let period = request.scheduledTime.map { " for \(timestamp($0))" } ?? ""
            rows.append(["Request:", "pending\(period), from \(request.owner) at \(request.owner.entered.timestamp)"])
        }
        return QueueText.aligned(rows) + (status.runs.isEmpty ? "" : "\n" + history(status.runs))
    }

    private static func history(_ runs: [JobRun]) -> String {
        var rows = [["SCHEDULED", "ATTEMPT", "STARTED", "DURATION", "OUTCOME", "RUN BY", "TRIGGER"]]
        if runs.contains(where: { $0.failure != nil }) { rows[0].append("ERROR") }
        for run in runs {
            let cells: [String] = [
                timestamp(run.scheduledTime), "\(run.attempt)", timestamp(run.startTime), run.duration?.brief ?? "-",
                state(run), "\(run.owner)",
                run.requestedBy.map { "manual (\($0.label ?? $0.host))" } ?? "schedule",
            ]
            rows.append(cells + (run.failure.map { [$0] } ?? []))
        }
        return QueueText.aligned(rows)
    }

    private static func state(_ run: JobRun) -> String {
        guard run.stop != nil else { return run.outcome.rawValue }
        return run.outcome == .running ? "stopping" : "stopped"
    }

    private static func nextRun(_ status: JobStatus, now: Date) -> String {
        guard status.pause == nil else { return "none until the job is resumed" }
        guard let next = status.nextScheduledTime else { return status.schedule == nil ? "unknown" : "none" }
        let remaining = Duration.milliseconds(next.milliseconds + (status.nextDelay ?? 0) - now.milliseconds)
        let time =
            timestamp(next) + (status.nextDelay.map { " plus \(Duration.milliseconds($0).brief) of jitter" } ?? "")
        if remaining >= .zero { return "\(time), in \(remaining.brief)" }
        let cause =
            if status.runs.first?.outcome == .running {
                "a run is still in progress"
            } else if status.isExternal {
                "no run has started since"
            } else {
                "check that an instance is running, and that the job's lock is free"
            }
        return "\(time), \((.zero - remaining).brief) ago; \(cause)"
    }

    static func describe(_ pause: JobStatus.Pause) -> String {
        "paused at \(timestamp(pause.time)) by \(pause.owner)" + (pause.reason.isEmpty ? "" : ": \(pause.reason)")
    }

    static func name(_ run: JobRun) -> String { "the run for \(timestamp(run.scheduledTime))" }

    static func outcome(_ run: JobRun) -> String {
        if run.stop != nil, let summary = run.failure { return "\(name(run)) on \(run.owner) was \(summary)" }
        guard let duration = run.duration else {
            return "\(name(run)) was interrupted, because \(run.owner) crashed or lost its lock"
        }
        return "\(name(run)) \(run.outcome.rawValue) on \(run.owner) after \(duration.brief)"
            + (run.failure.map { ": \($0)" } ?? "")
    }

    private static func timestamp(_ date: Date) -> String { date.milliseconds.timestamp }

    // MARK: JSON

    /// Returns `nil` for a job that has never run, because scripts expect the fields of a run in every line.
    static func line(_ job: JobSummary) -> JSONLine? {
        guard let run = job.run else { return nil }
        var line = JSONLine()
        line.add("path", job.path.string)
        add(run, to: &line)
        line.add("paused", job.pause != nil)
        return line
    }

    static func line(_ status: JobStatus, at path: NodePath) -> JSONLine {
        var line = JSONLine()
        line.add("path", path.string)
        if let schedule = status.schedule { line.add("schedule", schedule) }
        if let next = status.nextScheduledTime { line.add("nextScheduledMs", next.milliseconds) }
        if let delay = status.nextDelay { line.add("nextJitterMs", delay) }
        if let success = status.runs.first?.lastSuccess { line.add("lastSuccessMs", success.milliseconds) }
        line.add("paused", status.pause != nil)
        if let pause = status.pause {
            var object = operatorObject(pause.owner)
            object.add("reason", pause.reason)
            line.add("pause", object)
        }
        if let request = status.request {
            var object = operatorObject(request.owner)
            if let time = request.scheduledTime { object.add("scheduledMs", time.milliseconds) }
            line.add("request", object)
        }
        let runs = status.runs.map { run in
            var object = JSONLine()
            add(run, to: &object)
            return object
        }
        line.add("runs", runs)
        return line
    }

    private static func add(_ run: JobRun, to line: inout JSONLine) {
        line.add("scheduledMs", run.scheduledTime.milliseconds)
        line.add("startedMs", run.startTime.milliseconds)
        line.add("outcome", run.outcome.rawValue)
        line.add("attempt", run.attempt)
        if let duration = run.duration { line.add("durationMs", duration) }
        if let failure = run.failure { line.add("error", failure) }
        if let lastSuccess = run.lastSuccess { line.add("lastSuccessMs", lastSuccess.milliseconds) }
        QueueText.add(run.owner, to: &line)
        line.add("manual", run.requestedBy != nil)
        if let owner = run.requestedBy { line.add("requestedBy", operatorObject(owner)) }
        if let stop = run.stop {
            var object = operatorObject(stop.owner)
            object.add("reason", stop.reason)
            line.add("stop", object)
        }
    }

    /// Returns who has paused a job, or requested or stopped a run, and when.
    private static func operatorObject(_ owner: Owner) -> JSONLine {
        var object = JSONLine()
        if let user = owner.label { object.add("user", user) }
        object.add("host", owner.host)
        object.add("pid", Int(owner.pid))
        object.add("timeMs", owner.entered)
        return object
    }
}
