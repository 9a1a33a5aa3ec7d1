import FoundationEssentials
import Glibc
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// The messages of `--once-per`. cron sends mail only if there is output, so each one says what happened and what to do.
struct FiringText {
    let firing: Firing

    private var start: String { firing.period.times.lowerBound.timestamp }
    private var end: String { firing.period.times.upperBound.timestamp }
    private var retryAdvice: String {
        firing.requester == nil && Date().milliseconds < firing.period.times.upperBound
            ? "the next invocation before \(end) runs it, or you can run it with --period \(start)"
            : "to make up for it, run it with --period \(start)"
    }

    /// Describes a decision in one line.
    ///
    /// - Parameter conflict: Why the lock could not be acquired, if that is the case.
    func line(for outcome: Firing.Outcome, conflict: String? = nil) -> String {
        ([text(for: outcome.verdict, conflict: conflict)] + outcome.doubts.map { "warning: \(text(for: $0))" })
            .joined(separator: "; ")
    }

    func line(forFailure reason: String) -> String {
        "\(reason), so the period of \(start) has not succeeded; \(retryAdvice)"
    }

    func line(forInterruption signal: Int32) -> String {
        "received \(Self.describe(signal: signal)) before the command started for the period of \(start); \(retryAdvice)"
    }

    static func failure(for status: WaitStatus) -> String {
        "the command "
            + (status.endedBy.map { "was killed by \(describe(signal: $0))" } ?? "exited with \(status.exitCode)")
    }

    /// The reason to store in the job's record.
    static func failure(forStop signal: Int32) -> String {
        "the work may not have finished after \(describe(signal: signal))"
    }

    /// Completes a message about a command that zklock has stopped or could not start.
    var adviceAfterStop: String { "; to repeat its period, add --period \(start)" }

    private func text(for verdict: Firing.Verdict, conflict: String?) -> String {
        let reason: String
        switch verdict {
        case .run: return "running the period of \(start)"
        case .complete where firing.requester != nil:
            return "the period of \(start) has already succeeded, so the command was not started"
        case .complete: return "the current period is complete, so the command was not started"
        case .running: reason = "another process is running the period of \(start)"
        case .paused(let pause):
            reason =
                "the job was \(JobText.describe(pause)); to end that, use zklock job resume, and "
                + "to make up for this period, add --period \(start)"
        case .stopped(let summary):
            reason = "this period's run was \(summary ?? "stopped"); to repeat it, add --period \(start)"
        case .overtaken(let later, let warning):
            reason =
                warning
                ?? "its period did not succeed, but the period of \(later.timestamp) has already begun; to make up for it, "
                + "run it with --period \(start)"
        case .blocked(let run, let isRepeat):
            reason =
                "the period of \(run.scheduledTime.milliseconds.timestamp) is \(isRepeat ? "being repeated" : "still running") "
                + "on \(run.owner); when that has ended, run this one with --period \(start)"
        case .lockIsBusy:
            reason =
                "\(conflict ?? "the lock was held"), and no process is known to be running the period of \(start); \(retryAdvice)"
        case .otherZone(let other, let time):
            reason =
                "this machine's time zone disagrees with the job's record, in which a period of '\(other)' starts at "
                + "\(time.timestamp); pass the same --time-zone on all machines"
        }
        return "the command was not started: \(reason)"
    }

    private func text(for doubt: Firing.Doubt) -> String {
        switch doubt {
        case .otherCommand(let name, let owner):
            "\(owner) ran \(describe(otherCommand: name)); if that is another job, give each job its own path, and pass a "
                + "common lock to --also if they must not overlap; if both are one job, give them the same --label"
        case .early(let lead):
            "zklock started \(lead.brief) before the period of \(end), so it counts for the previous one; if it was meant "
                + "for the new period, correct the clocks and run it with --period \(end)"
        case .schedulerZone(let name):
            "CRON_TZ is \(name), but the periods follow this machine's time zone, so runs can be skipped; pass the zone "
                + "in which cron fires to --time-zone on all machines"
        case .otherSchedule(let other, let time):
            "the job can run twice, because it last ran with another schedule or time zone: a period of '\(other)' "
                + "starts at \(time.timestamp), unlike this machine's '\(firing.period.schedule)'; use the same "
                + "--once-per and --time-zone on all machines"
        }
    }

    private func describe(otherCommand name: String) -> String {
        guard name == firing.command?.name else { return "another command, '\(name)'" }
        return firing.runner.label == nil
            ? "'\(name)' from another folder or with other arguments" : "with another --label"
    }

    private static func describe(signal number: Int32) -> String {
        "signal \(number)" + (strsignal(number).map { " (\(String(cString: $0)))" } ?? "")
    }
}
