import _ZooKeeperToolArguments

/// The result of a run.
struct Summary: Equatable, Sendable {
    var plan: Plan
    var verdict: FairnessChecker.Verdict
    var acquisitions: Int
    var median: Duration?
    var p99: Duration?
    var elapsed: Duration
    var crashes: Int
    /// The time from the kill to the next acquisition.
    var recovery: Duration?
    var recoveryBound: Duration
    /// The members that were killed while they were the leader.
    var killedLeaders: [Int]
    /// The longest stall of the queue after the leader was killed.
    var pause: Duration?
    /// The followers that were partitioned while the holder was connected to them.
    var partitionedMembers: [Int]
    /// The number of holders that were notified to stop because their follower was partitioned. Their turns count, and
    /// last until they stopped.
    var cancelled: Int
    /// The shortest time between a holder leaving its critical section and the leader deleting its znode, or `nil` if
    /// no such deletion was observed.
    var margin: Duration?
    /// The errors from failed operations on the ensemble.
    var ensembleFailures: [String]
    var losses: Int
    var failures: Int
    var isInterrupted: Bool

    init(
        _ history: History,
        of plan: Plan,
        recoveryBound: Duration,
        start: ContinuousClock.Instant,
        interruption: ContinuousClock.Instant? = nil
    ) {
        let events = history.events(before: interruption)
        let waits = events.compactMap { event -> Duration? in
            if case .acquired(_, let waited) = event.kind { waited } else { nil }
        }
        let kills = events.compactMap { event -> ContinuousClock.Instant? in
            if case .crashed(_, _, let killed) = event.kind { killed } else { nil }
        }
        self.plan = plan
        verdict = FairnessChecker.verdict(on: events)
        acquisitions = waits.count
        median = Percentile.of(waits, 50)
        p99 = Percentile.of(waits, 99)
        elapsed = (events.map(\.instant).max() ?? start) - start
        crashes = kills.count
        recovery = kills.first.flatMap { killed in
            events.compactMap { event -> ContinuousClock.Instant? in
                if case .acquired = event.kind, event.instant > killed { event.instant } else { nil }
            }.min().map { $0 - killed }
        }
        self.recoveryBound = recoveryBound
        var stallTracker = StallTracker(hold: plan.hold)
        killedLeaders = []
        ensembleFailures = []
        partitionedMembers = []
        for event in history.ensembleEvents(before: interruption) {
            switch event.kind {
            case .leaderKilled:
                killedLeaders.append(event.member)
                stallTracker.leaderKilled(at: event.instant)
            case .memberFailed(let reason):
                ensembleFailures.append("server \(event.member): \(reason)")
            case .followerCutOff:
                partitionedMembers.append(event.member)
            case .holderNodeDeleted(let cancellation):
                let margin = cancellation.margin(to: event.instant)
                self.margin = min(self.margin ?? margin, margin)
            case .leaderElected, .memberRestarted, .partitionHealed:
                break
            }
        }
        for event in events.sorted(by: { $0.instant < $1.instant }) { stallTracker.add(event) }
        pause = stallTracker.longest
        losses = events.count { if case .lost = $0.kind { true } else { false } }
        cancelled = events.count { if case .cancelled = $0.kind { true } else { false } }
        failures = events.count { if case .failed = $0.kind { true } else { false } }
        isInterrupted = interruption != nil
    }

    /// The failed checks, including reasons why the run is inconclusive. Empty if the run passed.
    var problems: [String] {
        var problems: [String] = []
        func report(_ text: String, if condition: Bool) {
            if condition { problems.append(text) }
        }
        report("\(verdict.fifoViolations.counting("acquisition")) out of order", if: verdict.fifoViolations > 0)
        report("\(verdict.overlaps.counting("overlap")) between holders", if: verdict.overlaps > 0)
        report("tokens did not increase", if: !verdict.tokensRising)
        report("\(losses.counting("lease")) lost while held", if: losses > 0)
        if let margin, margin <= .zero {
            problems.append("the session expired \((.zero - margin).brief) before the holder stopped")
        }
        report("\(failures.counting("worker")) failed", if: failures > 0)
        problems += ensembleFailures
        // The remaining checks apply only to a completed run.
        guard !isInterrupted else { return problems }
        report(
            "\(acquisitions.counting("acquisition")) instead of \(plan.acquisitions)",
            if: acquisitions != plan.acquisitions
        )
        if plan.leaderKillTurn != nil {
            report("no leader was killed", if: killedLeaders.isEmpty)
            report("the queue did not resume after the leader was killed", if: !killedLeaders.isEmpty && pause == nil)
        }
        if plan.partitionRound != nil {
            report("no follower was partitioned", if: partitionedMembers.isEmpty)
            report("the partitioned holder was not notified to stop", if: !partitionedMembers.isEmpty && cancelled == 0)
            report(
                "the leader was not seen to delete the holder's znode",
                if: cancelled > 0 && margin == nil && ensembleFailures.isEmpty
            )
        }
        guard plan.crashRound != nil else { return problems }
        report("no worker crashed", if: crashes == 0)
        if let recovery {
            report(
                "crash recovery took \(recovery.brief), which exceeds the limit of \(recoveryBound.brief)",
                if: recovery > recoveryBound
            )
        } else {
            report("no worker acquired the lock after the crash", if: crashes > 0)
        }
        return problems
    }

    var passed: Bool { problems.isEmpty }
}

extension Int {
    /// Formats a count with its noun, such as `1 worker` or `2 workers`.
    func counting(_ noun: String) -> String {
        "\(self) \(noun)\(self == 1 ? "" : "s")"
    }
}
