import _ZooKeeperToolArguments

/// Prints one line per event, for output to files and pipes.
struct PlainReport: Report {
    private var start: Message.Start?

    mutating func show(_ stage: Message.Stage) {
        if case .running(let start) = stage { self.start = start }
    }

    func show(_ entry: History.Entry) {
        guard let start else { return }
        Terminal.write(Self.line(entry, start) + "\n")
    }

    func show(_ event: EnsembleEvent) {
        guard let start else { return }
        Terminal.write(Self.line(event, start) + "\n")
    }

    func end(_ summary: Summary?) {
        guard let summary else { return }
        let painter = Painter(isColored: false)
        Terminal.write("\n" + SummaryTable.lines(summary, .ascii).map { painter.paint($0) + "\n" }.joined())
    }

    static func line(_ entry: History.Entry, _ start: Message.Start) -> String {
        let event = entry.event
        let details =
            switch event.kind {
            case .queued(_, let ahead): "\(ahead) ahead"
            case .acquired(let place, let waited):
                "waited \(waited.brief), token \(place.token)"
                    + (entry.recovery.map { ", \($0.brief) after the kill (limit \(start.recoveryBound.brief))" } ?? "")
            case .released(_, let held): "held \(held.brief)"
            case .lost(_, let held): "lost the lock after holding it for \(held.brief)"
            case .cancelled(_, let held): "stopped as its lease ended, after holding the lock for \(held.brief)"
            case .crashed(_, let held, _): "killed after holding the lock for \(held.brief)"
            case .failed(let reason): reason
            }
        return time(event.instant, start) + "  worker " + "\(event.worker)".padded(to: 3) + "  round "
            + "\(event.round)".padded(to: 3) + "  " + event.kind.name.padded(to: 9) + "  " + details
    }

    static func line(_ event: EnsembleEvent, _ start: Message.Start) -> String {
        let what =
            switch event.kind {
            case .leaderKilled: "killed while it was the leader"
            case .leaderElected: "elected leader"
            case .memberRestarted: "restarted"
            case .followerCutOff: "partitioned from the other servers, but still serving the holder"
            case .holderNodeDeleted(let cancellation):
                "expired the session of worker \(cancellation.worker), " + cancellation.comparison(to: event.instant)
            case .partitionHealed: "reconnected to the other servers"
            case .memberFailed(let reason): "failed: \(reason)"
            }
        return time(event.instant, start) + "  server " + "\(event.member)".padded(to: 3) + "  " + what
    }

    private static func time(_ instant: ContinuousClock.Instant, _ start: Message.Start) -> String {
        let milliseconds = (instant - start.instant).milliseconds
        let seconds = String(Int(milliseconds.rounded()) / 1000)
        let thousandths = String(Int(milliseconds.rounded()) % 1000)
        let time = seconds + "." + String(repeating: "0", count: 3 - thousandths.count) + thousandths
        return time.padded(to: 8, alignment: .right)
    }
}

extension Cancellation {
    /// Describes the margin, for example `412 ms after the worker stopped`.
    func comparison(to deletedAt: ContinuousClock.Instant) -> String {
        let margin = margin(to: deletedAt)
        return margin > .zero
            ? "\(margin.brief) after the worker stopped" : "\((.zero - margin).brief) before the worker stopped"
    }
}

extension String {
    enum Alignment { case left, right }

    func padded(to width: Int, alignment: Alignment = .left) -> String {
        let padding = String(repeating: " ", count: max(0, width - count))
        return alignment == .left ? self + padding : padding + self
    }
}
