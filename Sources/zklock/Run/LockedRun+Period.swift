import Glibc
import ZooKeeper
import ZooKeeperLocks

/// The steps of `--once-per` before and after the command. Both run while the lock is held.
extension LockedRun {
    /// How long to wait for the record of a failure, or for any record after a termination signal.
    private static let shortRecordTimeout = Duration.seconds(2)

    /// Records the start of an attempt in a separate task, so that signals are still handled during an outage.
    mutating func beginAttempt(for period: ExternalPeriod, _ client: ZooKeeperClient, holding lease: Lease) {
        isBeginningAttempt = true
        waiter = Task { [plan, continuation] in
            continuation.yield(await plan.beginAttempt(for: period, client, holding: lease))
        }
    }

    /// Ends the run without starting the command.
    func skipPeriod(_ skip: ExternalPeriod.Skip) -> RunOutcome {
        if let interruption { return RunOutcome(signal: interruption) }
        let start = plan.period?.times.lowerBound.timestamp ?? ""
        let reason: String
        switch skip {
        case .complete where plan.period?.requester != nil:
            reporter.error("\(plan.path): the period of \(start) has already succeeded, so the command was not started")
            return .exit(plan.skipExitCode ?? 0)
        case .complete:
            // Print nothing by default, because cron emails any output.
            reporter.detail("\(plan.path): the current period is complete, so the command was not started")
            return .exit(plan.skipExitCode ?? 0)
        case .paused(let pause): reason = "the job was \(JobText.describe(pause)); to end that, use zklock job resume"
        case .stopped(let summary):
            reason = "this period's run was \(summary ?? "stopped"); to repeat it, add --period \(start)"
        case .overtaken(let start, let warning):
            reason = warning ?? "its period did not succeed, but the period of \(start.timestamp) has already begun"
        }
        reporter.error("\(plan.path): the command was not started: \(reason)")
        return .exit(plan.skipExitCode ?? ExitStatus.skipped.rawValue)
    }

    /// `--conflict-exit-code 0` assumes that the holder runs this period. This reports a holder that repeats another one.
    func skipBecauseOfRepeat() async -> RunOutcome? {
        guard plan.conflictExitCode == 0, let period = plan.period, let client, client.state == .connected,
            let other = try? await plan.ledger(client).repeatedPeriod(otherThan: period)
        else { return nil }
        reporter.error(
            "\(plan.path): the command was not started, because the period of \(other.timestamp) is being repeated; "
                + "when that has ended, run it with --period \(period.times.lowerBound.timestamp)")
        return .exit(plan.skipExitCode ?? ExitStatus.skipped.rawValue)
    }

    mutating func handleAttempt(_ result: Result<JobAttempt, any Error>, _ lease: Lease) async -> RunOutcome? {
        isBeginningAttempt = false
        switch result {
        case .success(let attempt):
            self.attempt = attempt
            guard lease.isHeld else { return await handleGuardianReport(.notStarted) }
            if let period = plan.period, period.requester != nil {
                reporter.error("\(plan.path): running the period of \(period.times.lowerBound.timestamp)")
            }
            await startCommand(lease)
            return nil
        case .failure(let error):
            reporter.error("\(Remedy.message(for: error)); the command was not started")
            return Self.outcome(of: error, lease)
        }
    }

    /// Records how the attempt has ended. If the record is missing, the next invocation treats the attempt as failed.
    ///
    /// - Returns: `ending`, unless the command succeeded and that could not be recorded, or zklock received SIGINT.
    mutating func finish(_ attempt: JobAttempt, _ ending: RunOutcome) async -> RunOutcome {
        for timer in fallbackKillTimers { TimerThread.shared.cancel(timer) }
        var ending = ending
        if ending == .exit(0), !attempt.lease.isHeld {
            stopReason = "lost the lock before the completion could be recorded"
            reportMissingCompletion("the lock was lost")
            ending = RunOutcome(.lost)
        }
        let failure: String? =
            switch ending {
            case .exit(0): nil
            case .exit(let status): stopReason ?? "exit status \(status)"
            case .interrupted: stopReason ?? "interrupted by SIGINT"
            }
        Task { [continuation] in continuation.yield(.attemptFinished(await attempt.finish(failure: failure))) }
        if failure != nil { limitWaitForRecord() }
        var isInterrupted = false
        for await event in events {
            switch event {
            case .signal(let number) where Self.nonFatalSignals.contains(number): _ = await signalWithoutCommand(number)
            case .signal(let number):
                // Exiting immediately would make the next invocation repeat work that has just been completed.
                isInterrupted = isInterrupted || number == SIGINT
                interruption = interruption ?? number
                limitWaitForRecord()
            case .attemptFinished(let error):
                if let error {
                    let reason =
                        if case .timedOut = error { "the servers did not respond in time" } else {
                            Remedy.message(for: error)
                        }
                    hasTimedOut = error.isTimeout
                    if failure == nil {
                        reportMissingCompletion(reason)
                        ending = Self.outcome(of: error, attempt.lease)
                    } else {
                        reporter.detail("\(plan.path): cannot record the failure: \(reason)")
                    }
                }
                return isInterrupted ? RunOutcome(signal: SIGINT) : ending
            default: break
            }
        }
        return ending
    }

    private func limitWaitForRecord() {
        TimerThread.shared.schedule(at: .now + Self.shortRecordTimeout) { [continuation, path = plan.path] in
            continuation.yield(.attemptFinished(.timedOut(path, ahead: nil, holder: nil)))
        }
    }

    private func reportMissingCompletion(_ reason: String) {
        reporter.error(
            "\(plan.path): the command succeeded, but its completion could not be recorded (\(reason)), so it may run "
                + "again in this period; check with zklock ls")
    }

    private static func outcome(of error: any Error, _ lease: Lease) -> RunOutcome {
        if case LockError.lost = error { return RunOutcome(.lost) }
        return RunOutcome(lease.isHeld ? .failed : .lost)
    }
}
