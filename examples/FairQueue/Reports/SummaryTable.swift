import _ZooKeeperToolArguments

/// The human-readable summary of a run.
enum SummaryTable {
    static func lines(_ summary: Summary, _ glyphs: Glyphs) -> [StyledLine] {
        let plan = summary.plan
        let verdict = summary.verdict
        var lines = [
            row(
                "total",
                "\(summary.acquisitions) of \(plan.acquisitions.counting("turn"))",
                summary.elapsed.brief
            )
        ]
        lines.append(row("order", "first come, first served", verdict.fifoViolations.counting("violation")))
        lines.append(row("exclusion", "one holder at a time", verdict.overlaps.counting("overlap")))
        lines.append(row("tokens", "strictly increasing", verdict.tokensRising ? "yes" : "no"))
        if let median = summary.median, let p99 = summary.p99 {
            lines.append(row("wait", "median \(median.brief)", "p99 \(p99.brief)"))
        }
        if plan.crashRound != nil {
            let recovery = summary.recovery.map { "recovered in \($0.brief) (limit \(summary.recoveryBound.brief))" }
            lines.append(
                row(
                    "crash",
                    summary.crashes > 0 ? "the holder was killed" : "no worker was killed",
                    recovery ?? "the lock was not acquired again"
                )
            )
        }
        if plan.leaderKillTurn != nil {
            let killed = summary.killedLeaders.map { "server \($0)" }.joined(separator: ", ")
            lines.append(
                row(
                    "leader",
                    killed.isEmpty ? "was not killed" : "\(killed) was killed",
                    summary.pause.map { "the queue stalled for \($0.brief)" } ?? "the queue did not resume"
                )
            )
        }
        if plan.partitionRound != nil {
            let partitioned = summary.partitionedMembers.map { "server \($0)" }.joined(separator: ", ")
            lines.append(
                row(
                    "partition",
                    partitioned.isEmpty ? "no server was partitioned" : "\(partitioned) was partitioned",
                    summary.margin.map { "the holder stopped \($0.brief) before its session expired" }
                        ?? "the holder's session was not seen to expire"
                )
            )
        }
        lines.append(StyledLine())
        var last = StyledLine("  ")
        if summary.isInterrupted {
            last.add("interrupted", .strong)
            last.add(summary.passed ? ", no problems so far" : "")
        } else if summary.passed {
            last.add("\(glyphs.check) all checks passed", .good)
        }
        if !summary.passed {
            last.add(last.width > 2 ? ": " : "")
            last.add("\(glyphs.cross) " + summary.problems.joined(separator: "; "), .bad)
        }
        lines.append(last)
        return lines
    }

    private static func row(_ name: String, _ what: String, _ result: String) -> StyledLine {
        var line = StyledLine("  " + name.padded(to: 11), .faint)
        line.add(what.padded(to: 28))
        line.add(result, .strong)
        return line
    }
}
