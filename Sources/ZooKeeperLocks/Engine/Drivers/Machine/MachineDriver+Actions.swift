import Logging
import ZooKeeper

// MARK: Actions common to all machines

extension MachineDriver {
    /// Reports the outcome of the wait to the contender.
    func finishWait(_ outcome: Contender.Outcome) {
        if ticket.plan.onlyIfAvailable { recordAvailability(outcome) }
        let hasWaitingTask = withCore(\.contender)?.finishWait(outcome) == true
        let (isEnded, hasWaited) = withCore { core in
            core.hasFinishedWait = true
            if hasWaitingTask { core.contenderToResume = core.contender }
            return (core.machine.isEnded, core.machine.hasWaited)
        }
        // The session limits how many calls enter their queues concurrently, and a settled call no longer counts. One
        // that has failed counts until the servers respond, or each would let another entry go to a silent server.
        guard !isEnded, case .granted = outcome else { return }
        ticket.reservation?.advance(to: .settled)
        // During a long hold, an exclusive holder may record its predecessor as the last head.
        guard hasWaited, lockQueue.policy.isExclusive else { return }
        let longHoldIntervals: UInt64 = 4
        scheduleDeferred(afterIntervals: longHoldIntervals) { [self] in
            for queue in 0..<queueCount { post(.inQueue(queue, .holdBecameLong)) }
        }
    }

    /// Reports the contender's position, and lets the next call enter if this one has to wait in the queue.
    func notifyPosition(_ own: QueueMachine.OwnNode, _ view: QueueView, in path: NodePath) {
        ticket.onPosition?(
            QueuePosition(
                node: path.appending(unchecked: own.name), fencingToken: FencingToken(rawValue: own.czxid),
                ahead: view.ahead, predecessor: view.predecessor.map { path.appending(unchecked: $0.string) }))
        if view.grantCondition != .now { ticket.recordWait(of: own.name, view) }
    }

    func reportExit(_ reason: QueueMachine.ExitReason, _ ahead: QueueView.Ahead?, _ path: NodePath) {
        // If the machine has ended, `end()` follows. It resumes the release once the keys have been handed to a cleanup.
        let (contender, hasFinishedWait) = withCore { ($0.machine.isEnded ? nil : $0.contender, $0.hasFinishedWait) }
        if !hasFinishedWait {
            let delay = reason == .timedOut ? ticket.reservation?.delay : nil
            finishWait(.exited(.init(reason: reason, ahead: ahead, path: path, admissionDelay: delay)))
        }
        contender?.resumeReleaseWaiters()
    }

    func pause(_ pause: QueueMachine.Pause, of entry: Entry?, _ event: Machine.Event) {
        let timeout = entry?.session.timeout ?? client.configuration.sessionTimeout
        TimerThread.shared.schedule(at: .now + pause.length(timeout)) { [self] in post(event, of: entry) }
    }

    /// Runs `body` later, unless the contender ends first; see ``DeferredWork``.
    func scheduleDeferred(afterIntervals count: UInt64 = 1, _ body: @escaping @Sendable () -> Void) {
        withCore { core in
            guard let work = core.entry?.services.deferredWork else { return }
            core.deferredWork.add(work.schedule(afterIntervals: count, body))
        }
    }
}

// MARK: Called by the contender

extension MachineDriver {
    func attach(_ contender: Contender) { withCore { $0.contender = contender } }
    func abandonWait(_ reason: QueueMachine.ExitReason) { post(.giveUp(reason)) }
    func cleanupTimedOut() { post(.cleanupTimedOut) }

    func release() {
        post(.release)
        scheduleDeferred(afterIntervals: Contender.cleanupIntervals) { [self] in cleanupTimedOut() }
    }

    func endLease(_ reason: LossReason) { post(.leaseEnded(reason)) }
    var isEnded: Bool { withCore { $0.machine.isEnded } }
    var isNextInLine: Bool { withCore { $0.subscriptions.heartbeatNodes != .init() } }
    var hasWaited: Bool { withCore { $0.machine.hasWaited } }

    func whenIdle(_ body: @escaping @Sendable () -> Void) {
        let isBusy = withCore { core in
            if core.isBusy { core.idleHandlers.append(body) }
            return core.isBusy
        }
        if !isBusy { body() }
    }
}
