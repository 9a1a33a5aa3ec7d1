import _ZooKeeperToolArguments

/// Writes one JSON object per line to standard output, and nothing else.
///
/// Every worker event has `event`, `worker`, `round` (starting at 1) and `timeMs` (time since the start). All except
/// `failed` also have `node` (the full path of the contender's znode) and `token`. Times are decimal numbers of
/// milliseconds. Lines are written in the order in which events were received; `timeMs` gives the time at which they
/// happened.
///
/// | Event | Additional keys |
/// |---|---|
/// | `queued` | `ahead` (the number of contenders in front) |
/// | `acquired` | `waitMs` (from the call to the grant). The first acquisition after a crash also has `recoveryMs` (since the kill) and `recoveryBoundMs`. |
/// | `released` | `holdMs` |
/// | `lost` | `holdMs`. The lease ended before the worker released it. |
/// | `crashed` | `holdMs`, `killedMs` (when the process was killed) and `recoveryBoundMs`. `timeMs` is when it had exited. |
/// | `cancelled` | `holdMs`, `deletedMs` (when the leader deleted the znode) and `marginMs` (`deletedMs` minus `timeMs`, which is when the worker stopped). Written once both times are known. |
/// | `failed` | `reason`. This is the worker's last event. |
///
/// A `cancelled` turn counts as an acquisition and is not repeated. The worker takes its remaining turns later.
///
/// Ensemble events have `event`, `member` (starting at 1) and `timeMs`:
///
/// | Event | Meaning |
/// |---|---|
/// | `leaderKilled` | The member was the leader and was killed. |
/// | `leaderElected` | The member is the new leader. |
/// | `memberRestarted` | The killed member is serving again. |
/// | `followerCutOff` | The member is worker 1's follower and was partitioned while that worker held the lock. |
/// | `partitionHealed` | The partitioned member can reach the others again. |
/// | `memberFailed` | An operation on the member failed. `reason` says why. |
///
/// The last line is the `summary`, which is omitted if the run could not start. It has these keys:
///
/// - `ok`, `workers`, `rounds`, `acquisitions`, `expectedAcquisitions`, `fifoViolations`, `overlaps`, `tokensRising`,
///   `waitMsP50`, `waitMsP99`, `interrupted` and `elapsedMs`.
/// - The counts `crashes`, `leaderKills`, `partitions`, `cancelled`, `lost` and `failed`.
/// - `recoveryMs` and `recoveryBoundMs`, which are `null` without a crash.
/// - `pauseMs`: the longest time without an acquisition or release after the leader was killed, excluding the planned
///   hold time. It is `null` if no leader was killed.
/// - `marginMs`, which is `null` without a partition.
struct JSONReport: Report {
    private var start: Message.Start?

    mutating func show(_ stage: Message.Stage) {
        if case .running(let start) = stage { self.start = start }
    }

    func show(_ entry: History.Entry) {
        guard let start, let line = Self.line(entry, start) else { return }
        Terminal.write(line.text + "\n")
    }

    func show(_ event: EnsembleEvent) {
        guard let start else { return }
        Terminal.write(Self.line(event, start).text + "\n")
    }

    func end(_ summary: Summary?) {
        guard let summary else { return }
        Terminal.write(Self.line(summary).text + "\n")
    }

    /// - Returns: `nil` when a partitioned holder stops, because that line is written later, once the margin is known.
    static func line(_ entry: History.Entry, _ start: Message.Start) -> JSONLine? {
        let event = entry.event
        var line = JSONLine(event: event.kind.name, worker: event.worker, round: event.round, place: event.place)
        switch event.kind {
        case .queued(_, let ahead):
            line.add("ahead", ahead)
        case .acquired(_, let waited):
            line.add("waitMs", waited)
            if let recovery = entry.recovery {
                line.add("recoveryMs", recovery)
                line.add("recoveryBoundMs", start.recoveryBound)
            }
        case .released(_, let held), .lost(_, let held):
            line.add("holdMs", held)
        case .cancelled:
            return nil
        case .crashed(_, let held, let killed):
            line.add("holdMs", held)
            line.add("killedMs", killed - start.instant)
            line.add("recoveryBoundMs", start.recoveryBound)
        case .failed(let reason):
            line.add("reason", reason)
        }
        line.add("timeMs", event.instant - start.instant)
        return line
    }

    static func line(_ event: EnsembleEvent, _ start: Message.Start) -> JSONLine {
        if case .holderNodeDeleted(let cancellation) = event.kind {
            return line(cancellation, deleted: event.instant, start)
        }
        var line = JSONLine(event: event.kind.name)
        line.add("member", event.member)
        if case .memberFailed(let reason) = event.kind { line.add("reason", reason) }
        line.add("timeMs", event.instant - start.instant)
        return line
    }

    private static func line(
        _ cancellation: Cancellation,
        deleted: ContinuousClock.Instant,
        _ start: Message.Start
    ) -> JSONLine {
        var line = JSONLine(
            event: EnsembleEvent.Kind.holderNodeDeleted(cancellation).name,
            worker: cancellation.worker,
            round: cancellation.round,
            place: cancellation.place
        )
        line.add("holdMs", cancellation.held)
        line.add("deletedMs", deleted - start.instant)
        line.add("marginMs", cancellation.margin(to: deleted))
        line.add("timeMs", cancellation.stopped - start.instant)
        return line
    }

    static func line(_ summary: Summary) -> JSONLine {
        var line = JSONLine(event: "summary")
        line.add("ok", summary.passed && !summary.isInterrupted)
        line.add("workers", summary.plan.workers)
        line.add("rounds", summary.plan.rounds)
        line.add("acquisitions", summary.acquisitions)
        line.add("expectedAcquisitions", summary.plan.acquisitions)
        line.add("fifoViolations", summary.verdict.fifoViolations)
        line.add("overlaps", summary.verdict.overlaps)
        line.add("tokensRising", summary.verdict.tokensRising)
        line.add("waitMsP50", summary.median)
        line.add("waitMsP99", summary.p99)
        line.add("crashes", summary.crashes)
        line.add("recoveryMs", summary.recovery)
        line.add("recoveryBoundMs", summary.plan.crashRound == nil ? nil : summary.recoveryBound)
        line.add("leaderKills", summary.killedLeaders.count)
        line.add("pauseMs", summary.pause)
        line.add("partitions", summary.partitionedMembers.count)
        line.add("cancelled", summary.cancelled)
        line.add("marginMs", summary.margin)
        line.add("lost", summary.losses)
        line.add("failed", summary.failures)
        line.add("interrupted", summary.isInterrupted)
        line.add("elapsedMs", summary.elapsed)
        return line
    }
}

extension JSONLine {
    fileprivate init(event: String, worker: Int, round: Int, place: Place?) {
        self.init(event: event)
        add("worker", worker)
        add("round", round)
        guard let place else { return }
        add("node", place.node)
        add("token", place.token)
    }
}

extension Event.Kind {
    var name: String {
        switch self {
        case .queued: "queued"
        case .acquired: "acquired"
        case .released: "released"
        case .lost: "lost"
        case .cancelled: "cancelled"
        case .crashed: "crashed"
        case .failed: "failed"
        }
    }
}

extension EnsembleEvent.Kind {
    var name: String {
        switch self {
        case .leaderKilled: "leaderKilled"
        case .leaderElected: "leaderElected"
        case .memberRestarted: "memberRestarted"
        case .followerCutOff: "followerCutOff"
        case .holderNodeDeleted: "cancelled"
        case .partitionHealed: "partitionHealed"
        case .memberFailed: "memberFailed"
        }
    }
}
