import _ZooKeeperToolArguments

extension QueueBoard {
    /// Describes the injected fault and its outcome.
    func incident(
        at now: ContinuousClock.Instant,
        _ start: Message.Start,
        _ glyphs: Glyphs
    ) -> StyledLine {
        if let failure = partitionFailure { return StyledLine("  \(glyphs.cross) \(failure)", .bad) }
        if let state = partition { return partitionReport(state, at: now, glyphs) }
        return leaderLoss.map { leaderReport($0, at: now, glyphs) } ?? crashReport(start, glyphs)
    }

    private func leaderReport(_ loss: LeaderLoss, at now: ContinuousClock.Instant, _ glyphs: Glyphs) -> StyledLine {
        if let failure = loss.failure { return StyledLine("  \(glyphs.cross) server \(loss.killed): \(failure)", .bad) }
        let pause = isComplete ? .zero : stallTracker.current(at: now)
        // Ignore short pauses, because a normal handover also takes a moment.
        let isStalled = pause > .milliseconds(100)
        var line: StyledLine
        if let next = loss.next, !isStalled {
            line = StyledLine("  \(glyphs.check) ", .good)
            line.add("server \(next) is the leader")
            if loss.isRestored { line.add(", server \(loss.killed) is back") }
            if let longest = stallTracker.longest { line.add("; the queue stalled for \(longest.brief)") }
        } else {
            line = StyledLine("  \(glyphs.cross) kill -9", .bad)
            line.add(" of the leader, server \(loss.killed)")
            if let next = loss.next { line.add("; server \(next) is the leader") }
            if isStalled { line.add("; queue stalled for \(pause.stopwatch)") }
        }
        return line
    }

    private func crashReport(_ start: Message.Start, _ glyphs: Glyphs) -> StyledLine {
        let bound = start.recoveryBound.brief
        if let recovery {
            var line = StyledLine("  \(glyphs.check) ", .good)
            line.add(
                "worker \(recovery.worker) acquired the lock \(recovery.duration.brief) after the kill (limit \(bound))"
            )
            return line
        }
        guard let crashed = order.first(where: \.isCrashed) else { return StyledLine() }
        var line = StyledLine("  \(glyphs.cross) kill -9", .bad)
        line.add(" of worker \(crashed.worker), the holder; its session should expire within \(bound)")
        return line
    }

    private func partitionReport(_ state: PartitionState, at now: ContinuousClock.Instant, _ glyphs: Glyphs)
        -> StyledLine
    {
        guard let cancellation = state.cancellation, let deletedAt = state.deletedAt else {
            var line = StyledLine("  \(glyphs.cross) partition", .bad)
            line.add(": the holder's server \(state.member) isolated for \((now - state.since).stopwatch)")
            if let stopped = state.stopped {
                line.add("; holder stopped after \((stopped - state.since).brief)")
            }
            return line
        }
        let isInTime = cancellation.margin(to: deletedAt) > .zero
        var line = StyledLine("  \(isInTime ? glyphs.check : glyphs.cross) ", isInTime ? .good : .bad)
        line.add("worker \(cancellation.worker)'s session expired " + cancellation.comparison(to: deletedAt))
        if state.isHealed { line.add("; server \(state.member) is back") }
        return line
    }
}
