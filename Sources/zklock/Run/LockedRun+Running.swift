import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// The phase during which the lock is held.
extension LockedRun {
    /// How long to wait for zklock's pending messages, so that they appear before the command's output.
    private static let flushTimeout = Duration.milliseconds(50)
    /// Longer than the three seconds for which the guardian retries processes that it cannot kill.
    private static let guardianKillDelay = Duration.seconds(5)

    mutating func handleGrant(_ lease: Lease) async -> RunOutcome? {
        self.lease = lease
        grantTime = .now
        queueObserver?.cancel()
        queueObserver = nil
        reporter.clear()
        // A termination signal arrived before the grant, so do not start the command.
        if let interruption { return RunOutcome(signal: interruption) }
        if let firing = plan.firing, let client {
            beginAttempt(for: firing, client, holding: lease)
        } else {
            await startCommand(lease)
        }
        return nil
    }

    func startCommand(_ lease: Lease) async {
        let timeout = client?.sessionTimeout ?? plan.configuration.sessionTimeout
        let killAfter = min(plan.killAfter, RunPlan.maximumKillAfter(of: timeout))
        let margin = RunPlan.margin(of: timeout)
        if killAfter < plan.killAfter {
            let text = "--kill-after was reduced to \(killAfter.brief): the session timeout is only \(timeout.brief)"
            if plan.isKillAfterExplicit { reporter.error(text) } else { reporter.detail(text) }
        }
        reporter.detail("obtained \(lease.node) after \((grantTime - waitStart).brief), token \(lease.fencingToken)")
        Task { [continuation] in
            for await event in lease.events { continuation.yield(.lease(event, of: lease)) }
        }
        await reporter.flush(within: Self.flushTimeout)
        guardian.start(
            GuardianRequest.Start(
                token: lease.fencingToken.rawValue,
                deadline: BootTime.nanoseconds(lease.validUntil), killAfter: killAfter.nanoseconds,
                margin: margin.nanoseconds,
                // In a pipeline, other processes in the job may be using the terminal. In that case the command becomes
                // the foreground group only when it tries to access the terminal.
                takesTerminal: isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1,
                stopSignal: plan.stopSignal.number, waitsForAll: plan.waitsForAll,
                // Without these options, zklock exits with the command anyway and does not need the reports.
                reportsTerminalSignals: plan.isElection || plan.holdFor != nil || plan.firing != nil,
                periodStart: plan.firing.map { $0.period.times.lowerBound / 1000 }),
            GrantNames(
                path: plan.path.string, node: lease.node.string, otherNodes: lease.nodes.dropFirst().map(\.string)),
            with: lease, every: timeout / 40)
    }

    /// Stops the command as if the lock had been lost. The lock stays held until the command's processes have exited.
    mutating func stopCommand(because reason: String) {
        guard !isHoldingAfterExit, loss == nil, earlyEnd == nil else { return }
        earlyEnd = reason
        guardian.send(.stop)
        scheduleFallbackKill(isLeaseExpired: false)
    }

    /// - Returns: The outcome, if the event ends the `--hold-for` period after the command has exited.
    mutating func handleLeaseEvent(_ event: LeaseEvent) -> RunOutcome? {
        switch event {
        case .suspended: reporter.detail("lost the connection")
        case .restored: reporter.detail("reconnected")
        case .lost(let reason):
            // An outcome is pending while `--hold-for` keeps the lock after the command's exit, so nothing has to stop.
            if let pendingOutcome {
                reporter.error("\(plan.path): " + explaining("lost the lock (\(reason)) before --hold-for elapsed"))
                return pendingOutcome
            }
            loss = loss ?? reason
            guardian.send(.stop)
            scheduleFallbackKill(isLeaseExpired: reason == .leaseExpired)
        // zklock enforces `--max-hold` itself, and sets no `maximumHold` that would cause this event.
        case .holdEnds: break
        case .revocationRequested(let request): return handleRevocation(request)
        }
        return nil
    }

    /// Handles a revocation request by sending the stop signal to the command, without a kill deadline. A command that
    /// handles the signal can exit gracefully, and one that ignores it keeps the lock.
    private mutating func handleRevocation(_ request: RevocationRequest) -> RunOutcome? {
        guard !plan.ignoresRevocation else {
            reporter.detail("asked to release the lock \(request)")
            return nil
        }
        if let pendingOutcome { return pendingOutcome }
        reporter.error("\(plan.path): asked to release the lock \(request); stopping the command")
        if plan.isElection {
            // The command may have just exited by itself, so rejoin the election only if the guardian confirms that it
            // was still running.
            guardian.send(.resign)
        } else {
            isStopping = true
            guardian.send(.signal(plan.stopSignal.number))
        }
        return nil
    }

    /// - Parameter report: The report, or `nil` if the guardian has exited.
    /// - Returns: The outcome if the run has finished, or `nil` to continue.
    mutating func handleGuardianReport(_ report: GuardianReport?) async -> RunOutcome? {
        switch report {
        case .started(let pid):
            reporter.detail("command started as process \(pid)")
            watchForEarlyEnd()
        case .notStarted:
            stopReason = lossText
            reporter.error("\(plan.path): \(lossText); the command was not started\(periodAdvice)")
            guard plan.isElection, interruption == nil else { return RunOutcome(.lost) }
            rejoinElection()
        case .failed(let code):
            reporter.error(plan.launchErrorMessage(.explain(code, of: RawArguments.command.first ?? [0])))
            return RunOutcome(startError: code)
        case .suspended(let signal): await suspend(by: signal)
        case .stopping(let overdue):
            isStopping = true
            let reason = overdue ? explaining("no response from the servers for too long") : earlyEnd ?? lossText
            stopReason = reason
            reporter.error("\(plan.path): \(reason); stopping the command\(periodAdvice)")
        case .resigning: isStopping = true
        case .terminalSignal(let signal): handleTerminalSignal(signal)
        case .waitingForDescendants:
            reporter.detail("the command has exited; waiting for the processes that it started")
        case .slowToStop(let processes):
            reporter.error("\(plan.path): keeping the lock until the command's processes \(processes.all) have exited")
        case .unfinished(let signal): workStoppedBy = signal
        case .killing: reporter.detail("killing the remaining processes")
        case .ended(let status, let stopped, let left, let hadTerminal):
            return handleCommandExit(WaitStatus(status), wasStopped: stopped, survivors: left, hadTerminal: hadTerminal)
        case nil:
            // The guardian died unexpectedly. In a normal shutdown it reports the command's exit first.
            let consequence = await killCommandWithoutGuardian()
            reporter.error("the guardian process was killed, \(consequence)\(periodAdvice)")
            stopReason = "the guardian process was killed"
            return RunOutcome(loss == nil ? .failed : .lost)
        }
        return nil
    }

    /// Arranges for the command to be stopped if an operator stops its attempt, or when `--max-hold` has elapsed.
    private func watchForEarlyEnd() {
        if let attempt {
            Task { [continuation] in
                if let reason = await attempt.waitForStop() { continuation.yield(.mustEndEarly(reason: reason)) }
            }
        }
        guard let maxHold = plan.maxHold else { return }
        let reason = "still running after \(maxHold.brief), the limit set by --max-hold"
        TimerThread.shared.schedule(at: .now + maxHold) { [continuation] in
            continuation.yield(.mustEndEarly(reason: reason))
        }
    }

    /// - Parameters:
    ///   - wasStopped: Whether the guardian stopped the command, because the lock was lost or the run had to end early.
    ///   - survivors: The number of processes that could not be killed.
    ///   - hadTerminal: Whether the command was the only recipient of keyboard signals.
    /// - Returns: The outcome, or `nil` if zklock rejoins the election or keeps holding the lock for `--hold-for`.
    private mutating func handleCommandExit(
        _ status: WaitStatus, wasStopped: Bool, survivors: Int, hadTerminal: Bool
    ) -> RunOutcome? {
        if survivors > 0 { reporter.error(Self.text(forSurvivors: survivors)) }
        commandStatus = status
        reporter.detail("the command exited with status \(status.exitCode)")
        // A SIGINT sent by zklock did not come from the terminal, so it must not interrupt the rest of the job.
        let isOwnSignal = interruption == SIGINT || (isStopping && plan.stopSignal.number == SIGINT)
        let mayBeFromTerminal = isInterruptedAtTerminal || !isOwnSignal
        let ending = RunOutcome(status, hadTerminal: hadTerminal && mayBeFromTerminal)
        let wasKilledByCtrlC = ending == .interrupted(signalsJob: true)
        let isInterrupted = wasAskedToExit || wasKilledByCtrlC
        // Rejoin the election if the command was stopped after a loss or has stepped down on request. A new term must
        // not start while processes of this one remain.
        if plan.isElection, isStopping, !isInterrupted, survivors == 0 {
            rejoinElection()
            return nil
        }
        if wasStopped || usedFallbackKill { return RunOutcome(.lost) }
        return holdAfterExit(ending)
    }

    private var lossText: String { explaining("lost the lock (\(loss.map { "\($0)" } ?? "the lease expired"))") }

    /// Adds the reasons why the client cannot connect, such as an expired ticket, and a lowered session timeout that
    /// has not been reported yet.
    private func explaining(_ text: String) -> String {
        guard let client else { return text }
        let isRelevant = loss != .nodeDeleted && plan.warning(granted: client.sessionTimeout) == nil
        let note = isRelevant ? plan.configuration.note(onLoweredTimeout: client.sessionTimeout) : nil
        return client.explaining(text) + (note.map { " (\($0))" } ?? "")
    }

    /// Schedules a fallback that kills all processes in case the guardian is stopped or starved of CPU and fails to do
    /// so in time. The guardian is then resumed so that it can report the outcome, and is killed only if it does not.
    private mutating func scheduleFallbackKill(isLeaseExpired: Bool) {
        let timeout = client?.sessionTimeout ?? plan.configuration.sessionTimeout
        let margin = RunPlan.margin(of: timeout)
        // By the time an expiry is reported, the guardian's own kill is already due. In any other case, the command
        // first gets its time to exit.
        let due = ContinuousClock.now + (isLeaseExpired ? margin / 2 : plan.killAfter + margin)
        fallbackKillTimers += [
            TimerThread.leaseDeadlines.schedule(at: due) { [guardian, continuation] in
                continuation.yield(.fallbackKill)
                Descendants.killVisible(sparing: guardian.pid)
                kill(guardian.pid, SIGCONT)
            },
            TimerThread.leaseDeadlines.schedule(at: due + Self.guardianKillDelay) { [guardian] in
                Descendants.killVisible(sparing: guardian.pid)
                guardian.killGuardian()
            },
        ]
    }

    /// Kills the processes that zklock inherited, as a subreaper, when the guardian was killed.
    ///
    /// - Returns: The end of a sentence that says what has happened to the command.
    private func killCommandWithoutGuardian() async -> String {
        guard hasRequestedStart else { return "so the command was not started" }
        let end = BootTime.now + Descendants.killTimeout
        while true {
            Descendants.kill(Descendants.visible, startedSince: guardian.pid, until: end)
            let left = Descendants.count
            if left == 0 { return "so the command was killed too" }
            if BootTime.now >= end { return "and zklock \(Self.text(forSurvivors: left))" }
            // Give the killed processes a moment to exit.
            try? await Task.sleep(for: .milliseconds(5))
        }
    }

    private static func text(forSurvivors count: Int) -> String {
        "cannot kill \(count) of the command's processes; they may keep running without the lock, so end them yourself"
    }
}
