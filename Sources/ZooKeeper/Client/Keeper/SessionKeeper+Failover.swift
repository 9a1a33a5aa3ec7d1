import Locking

/// Probes other servers and leaves a stalled one, as the ``FailoverPolicy`` decides. All decisions are made on the timer
/// thread.
extension SessionKeeper {
    struct Failover {
        var policy = FailoverPolicy(jitter: .random(in: 0..<1))
        var timer: TimerThread.ID?
        var probe: Session?
        /// The number of probes that have been closed, which also identifies the current one.
        var probeCount = 0
    }

    /// Performs the policy's actions. Call this on the timer thread.
    func checkForStall() {
        guard configuration.failsOverEarly, makeTransport == nil else { return }
        while true {
            let session = currentSession
            let silence = session?.silence
            let (action, probe, number) = failover.withLock {
                ($0.policy.nextAction(at: .now, during: silence), $0.probe, $0.probeCount)
            }
            switch action {
            case .openProbe(let limit):
                DetachedThread.start("zk-probe") { [self] in openFailoverProbe(number, limit: limit) }
            case .commitOnProbe: if let probe { commit(on: probe, number) }
            case .move:
                guard let target = probe?.transport.network?.connectedTarget else { continue }
                session?.transport.network?.leaveServer(because: .stalled, for: target)
            case .closeProbe:
                let closed = failover.withLock { failover in
                    failover.probeCount += 1
                    return failover.probe.take()
                }
                closed?.end(.closed)
            case .wait(let due): return scheduleStallCheck(at: due)
            }
        }
    }

    private func scheduleStallCheck(at due: Uptime?) {
        let timer = due.map { TimerThread.shared.schedule(at: $0.instant) { [weak self] in self?.checkForStall() } }
        let previous = failover.withLock { failover in
            defer { failover.timer = timer }
            return failover.timer
        }
        if let previous { TimerThread.shared.cancel(previous) }
    }

    /// The session's own address comes last. It may be a load balancer, or only the one connection may have stalled.
    private func openFailoverProbe(_ number: Int, limit: Duration) {
        guard let targets = currentSession?.transport.network?.targets,
            let probe = try? openTemporarySession(to: targets, urgentLimit: limit, observer: { _, _ in })
        else { return recordProbeResult(number, hasCommitted: false) }
        let isWanted = failover.withLock { failover in
            if failover.probeCount == number { failover.probe = probe }
            return failover.probeCount == number
        }
        guard isWanted else { return probe.end(.closed) }
        commit(on: probe, number)
        refreshAddresses()
    }

    /// A follower can open a local session and respond to reads without a quorum, so only a transaction is evidence. The
    /// leader commits it even if its check fails.
    private func commit(on probe: Session, _ number: Int) {
        probe.submit(.commit([.check(.root, version: nil)]), deadline: .now + probe.timeout) { [weak self] result in
            self?.recordProbeResult(number, hasCommitted: result.isResponse)
        }
    }

    private func recordProbeResult(_ number: Int, hasCommitted: Bool) {
        TimerThread.shared.schedule(at: .now) { [self] in
            failover.withLock { failover in
                guard failover.probeCount == number else { return }
                hasCommitted ? failover.policy.recordCommit(at: .now) : failover.policy.recordProbeFailure()
            }
            checkForStall()
        }
    }
}
