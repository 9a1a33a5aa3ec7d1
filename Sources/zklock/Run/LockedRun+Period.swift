import Glibc
import ZooKeeper
import ZooKeeperLocks

/// The steps of `--once-per` before and after the command.
extension LockedRun {
    /// How long to wait for the record of a failure, or for any record after a termination signal.
    private static let shortRecordTimeout = Duration.seconds(2)
    /// How long the holder of the lock has to record its attempt, before a conflict is reported as a missed period.
    private static let conflictTimeout = Duration.seconds(5)

    /// Records the start of an attempt in a separate task, so that signals are still handled during an outage.
    mutating func beginAttempt(for firing: Firing, _ client: ZooKeeperClient, holding lease: Lease) {
        isBeginningAttempt = true
        waiter = Task { [plan, continuation] in
            continuation.yield(await plan.beginAttempt(for: firing, client, holding: lease))
        }
    }

    /// Ends the run without starting the command.
    func skipPeriod(_ outcome: Firing.Outcome) -> RunOutcome {
        if let interruption { return RunOutcome(signal: interruption) }
        report(outcome)
        return outcome.verdict == .complete ? .exit(plan.skipExitCode ?? 0) : ending(ofMissedPeriod: outcome.verdict)
    }

    private func ending(ofMissedPeriod verdict: Firing.Verdict) -> RunOutcome {
        if case .otherZone = verdict { return RunOutcome(.failed) }
        return .exit(plan.skipExitCode ?? ExitStatus.skipped.rawValue)
    }

    /// `--conflict-exit-code 0` assumes that the holder of the lock runs this period. This checks that in a separate task,
    /// so that signals are still handled.
    mutating func checkConflict(_ firing: Firing, _ ledger: JobLedger, description: String) {
        isCheckingConflict = true
        waiter?.cancel()
        waiter = Task { [continuation] in
            let outcome = await ledger.outcome(ofConflict: firing, within: Self.conflictTimeout)
            continuation.yield(.conflictChecked(outcome, description: description))
        }
    }

    func endAfterConflict(_ outcome: Firing.Outcome, description: String) -> RunOutcome {
        if let interruption { return RunOutcome(signal: interruption) }
        report(outcome, conflict: description)
        return outcome.verdict.isSatisfied ? .exit(0) : ending(ofMissedPeriod: outcome.verdict)
    }

    /// The end of a message about a command that was stopped or not started. It is empty without `--once-per`.
    var periodAdvice: String { plan.firing.map { FiringText(firing: $0).adviceAfterStop } ?? "" }

    /// A user who has named a period always gets a message.
    private func report(_ outcome: Firing.Outcome, conflict: String? = nil) {
        guard let firing = plan.firing else { return }
        let line = "\(plan.path): \(FiringText(firing: firing).line(for: outcome, conflict: conflict))"
        if outcome.isSilent, firing.requester == nil { reporter.detail(line) } else { reporter.error(line) }
    }

    /// Reports the ways in which a period can fail without another message: a failed command, a signal before it, and
    /// unfinished work.
    func reportUnfinishedPeriod() {
        guard let text = plan.firing.map({ FiringText(firing: $0) }), stopReason == nil else { return }
        // After a SIGINT to the background processes, the guardian reports that signal in place of the command's status.
        let mayBeReplaced = workStoppedBy != nil && commandStatus?.endedBy == SIGINT
        if let commandStatus, commandStatus.exitCode != 0, !mayBeReplaced {
            reporter.error("\(plan.path): \(text.line(forFailure: FiringText.failure(for: commandStatus)))")
        } else if let workStoppedBy {
            reporter.error("\(plan.path): \(text.line(forFailure: FiringText.failure(forStop: workStoppedBy)))")
        } else if commandStatus == nil, let interruption {
            reporter.error("\(plan.path): \(text.line(forInterruption: interruption))")
        }
    }

    /// Starts the command of a `--once-per` run, if the job's record now shows that this attempt has begun.
    ///
    /// - Returns: The outcome if the command cannot start, or `nil` to continue.
    mutating func handleAttempt(_ result: Result<JobAttempt, any Error>, _ lease: Lease) async -> RunOutcome? {
        isBeginningAttempt = false
        switch result {
        case .success(let attempt):
            self.attempt = attempt
            // If the lock was lost in the meantime, end as if the guardian had declined to start the command.
            guard lease.isHeld else { return await handleGuardianReport(.notStarted) }
            report(attempt.outcome)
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
        for timer in fallbackKillTimers { TimerThread.leaseDeadlines.cancel(timer) }
        var ending = ending
        if ending == .exit(0), !attempt.lease.isHeld {
            stopReason = "lost the lock before the completion could be recorded"
            // Unfinished work has already been reported.
            let hasSucceeded = workStoppedBy == nil
            if hasSucceeded { reportMissingCompletion("the lock was lost") }
            ending = RunOutcome(.lost)
        }
        let failure: String? =
            switch ending {
            case .exit(0): workStoppedBy.map(FiringText.failure(forStop:))
            case .exit(let status): stopReason ?? "exit status \(status)"
            case .interrupted: stopReason ?? "interrupted by SIGINT"
            }
        Task { [continuation] in continuation.yield(.attemptFinished(await attempt.finish(failure: failure))) }
        let recordsSuccess = failure == nil
        // The record of a failure is not worth a long wait, because a missing record counts as a failure too.
        if !recordsSuccess { limitWaitForRecord() }
        var isInterrupted = false
        for await event in events {
            switch event {
            case .signal(let number) where Self.nonFatalSignals.contains(number): _ = await signalWithoutCommand(number)
            case .signal(let number):
                // Keep waiting briefly, or the next invocation would repeat work that has just been completed.
                isInterrupted = isInterrupted || number == SIGINT
                interruption = interruption ?? number
                limitWaitForRecord()
            case .attemptFinished(let error):
                if let error {
                    let reason = error.isTimeout ? "the servers did not respond in time" : Remedy.message(for: error)
                    hasTimedOut = error.isTimeout
                    if recordsSuccess {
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
