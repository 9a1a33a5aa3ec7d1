import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// What happens while the lock is held.
extension LockedRun {
    /// Time for messages that should appear before those of the command.
    private static let patience = Duration.milliseconds(50)
    /// The guardian goes on for three seconds with processes that cannot be killed.
    private static let guardiansPatience = Duration.seconds(5)

    mutating func begin(_ lease: Lease) async -> RunEnding? {
        self.lease = lease
        grant = .now
        onlooker?.cancel()
        onlooker = nil
        voice.clear()
        // The lock was obtained when it was not wanted any more.
        if let interruption { return RunEnding(signal: interruption) }
        let timeout = client?.sessionTimeout ?? plan.configuration.sessionTimeout
        let killAfter = min(plan.killAfter, RunPlan.killShare(of: timeout))
        let margin = RunPlan.margin(of: timeout)
        if killAfter < plan.killAfter {
            let text = "--kill-after is cut to \(killAfter.brief): the session timeout is only \(timeout.brief)"
            if plan.isKillAfterChosen { voice.error(text) } else { voice.detail(text) }
        }
        voice.detail("obtained \(lease.node) after \((grant - begin).brief), token \(lease.fencingToken)")
        Task { [feed] in
            for await event in lease.events { feed.yield(.lease(event, of: lease)) }
        }
        await voice.flush(within: Self.patience)
        guardian.start(
            GuardianOrder.Start(
                path: plan.path.string, node: lease.node.string, token: "\(lease.fencingToken)",
                deadline: BootTime.nanoseconds(lease.validUntil), killAfter: killAfter.nanoseconds,
                margin: margin.nanoseconds,
                // In a pipeline, other processes of the job may use the terminal. The command then gets it when it asks
                // for it.
                takesTerminal: isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1,
                stopSignal: plan.stopSignal.number, waitsForAll: plan.waitsForAll,
                // Otherwise zklock exits with the command in any case.
                reportsTypedSignals: plan.isElection || plan.holdFor != nil),
            with: lease, every: timeout / 40)
        return nil
    }

    /// - Returns: How to end, if the lock was only kept after the command had ended.
    mutating func happened(_ event: LeaseEvent) -> RunEnding? {
        switch event {
        case .suspended: voice.detail("the connection is lost")
        case .restored: voice.detail("connected again")
        case .lost(let reason):
            if let kept {
                voice.error("\(plan.path): the lock is lost (\(reason)) before the time of --hold-for was over")
                return kept
            }
            loss = loss ?? reason
            guardian.send(.stop)
            killLater(reason)
        case .holdEnds: break
        case .revocationRequested(let request): return asked(request)
        }
        return nil
    }

    /// Asks the command to end, as if somebody had sent it the signal. A command that handles the signal can end in
    /// good order, and one that ignores it keeps the lock.
    private mutating func asked(_ request: RevocationRequest) -> RunEnding? {
        guard !plan.ignoresRevocation else {
            voice.detail("asked to give up the lock \(request)")
            return nil
        }
        if let kept { return kept }
        voice.error("\(plan.path): asked to give up the lock \(request); the command is asked to end")
        if plan.isElection {
            // The command may just have ended by itself, so another term follows only if the guardian confirms this.
            guardian.send(.resign)
        } else {
            isStopping = true
            guardian.send(.signal(plan.stopSignal.number))
        }
        return nil
    }

    mutating func told(_ report: GuardianReport?) async -> RunEnding? {
        switch report {
        case .started(let pid): voice.detail("runs as process \(pid)")
        case .refused:
            voice.error("\(plan.path): the lock is lost (\(lossText)); the command was not started")
            guard plan.isElection, interruption == nil else { return RunEnding(.lost) }
            campaignAgain()
        case .failed(let code):
            voice.error(plan.refusal(.explain(code, of: RawArguments.command.first ?? [0])))
            return RunEnding(startError: code)
        case .suspended(let signal): await suspend(by: signal)
        case .stopping(let overdue):
            isStopping = true
            voice.error(
                overdue
                    ? "\(plan.path): the servers have not answered for too long; the command is asked to end"
                    : "\(plan.path): the lock is lost (\(lossText)); the command is asked to end")
        case .resigning: isStopping = true
        case .typed(let signal): typed(signal)
        case .outlived: voice.detail("the command has ended; what it has started is waited for")
        case .killing: voice.detail("killing the processes that are left")
        case .ended(let status, let stopped, let left, let hadTerminal):
            if left > 0 {
                voice.error("\(left) processes of the command cannot be killed: they may go on without the lock")
            }
            let status = WaitStatus(status)
            voice.detail("the command ended with \(status.exitCode)")
            // A SIGINT that zklock has sent did not come from the terminal, and the rest of the job goes on.
            let isOwnSignal = interruption == SIGINT || isStopping && plan.stopSignal.number == SIGINT
            let ending = RunEnding(status, hadTerminal: hadTerminal && (isInterruptedAtTerminal || !isOwnSignal))
            let isInterrupted =
                interruption != nil || isInterruptedAtTerminal || ending == .interrupted(tellingJob: true)
            // A command that was asked to give up the leadership, and did, stands for election again, as after a loss.
            guard plan.isElection, isStopping, !isInterrupted, left == 0 else {
                return stopped || isLastResort ? RunEnding(.lost) : keep(ending)
            }
            campaignAgain()
        case nil:
            // A guardian that ends as planned has reported the end of the command before.
            if lease != nil { await killOrphans() }
            voice.error("the guardian of the command was killed, and the command with it")
            return RunEnding(loss == nil ? .failed : .lost)
        }
        return nil
    }

    private var lossText: String { loss.map { "\($0)" } ?? "the lease ran out" }

    /// Kills all processes if the guardian has not done so in time, because it is stopped or starved. The guardian is
    /// woken to report how that ended, and killed only if it does not.
    private mutating func killLater(_ reason: LossReason) {
        let timeout = client?.sessionTimeout ?? plan.configuration.sessionTimeout
        let margin = RunPlan.margin(of: timeout)
        let due = ContinuousClock.now + (reason == .leaseExpired ? margin / 2 : plan.killAfter + margin)
        lastResorts += [
            TimerThread.shared.schedule(at: due) { [guardian, feed] in
                feed.yield(.lastResort)
                ProcessTree.signalDescendants(SIGKILL, sparing: guardian.pid)
                kill(guardian.pid, SIGCONT)
            },
            TimerThread.shared.schedule(at: due + Self.guardiansPatience) {
                ProcessTree.signalDescendants(SIGKILL)
            },
        ]
    }

    /// Kills the children of a guardian that was killed: this process has inherited them.
    private func killOrphans() async {
        let end = ContinuousClock.now + .seconds(3)
        while ProcessTree.signalDescendants(SIGKILL) > 0, ContinuousClock.now < end {
            try? await Task.sleep(for: .milliseconds(5))
        }
    }
}
