import ZooKeeperTestKit

/// Kills the ensemble's leader in the middle of a run, and restarts it after a new leader is elected.
struct LeaderKill: Sendable {
    var ensemble: TestEnsemble
    var report: @Sendable (EnsembleEvent) -> Void

    /// Kills the leader when the given turn begins, waits for a new leader, and restarts the killed server.
    ///
    /// Returns when that server is serving again, or when `turns` ends before the given turn. Failures are reported as
    /// events.
    func run(atTurn turn: Int, of turns: AsyncStream<Void>) async {
        var begun = 0
        for await _ in turns {
            begun += 1
            if begun == turn { break }
        }
        guard begun == turn else { return }
        var member = 1
        do {
            let leader = try await ensemble.leader()
            member = leader.memberNumber ?? member
            let killed = ContinuousClock.now
            try await leader.kill()
            report(EnsembleEvent(member: member, instant: killed, kind: .leaderKilled))
            // Wait for a new leader first. Restarting the old one immediately would test a restart, not a failover.
            let next = try await ensemble.leader()
            report(EnsembleEvent(member: next.memberNumber ?? 0, instant: .now, kind: .leaderElected))
            try await leader.restart()
            report(EnsembleEvent(member: member, instant: .now, kind: .memberRestarted))
        } catch {
            guard !Task.isCancelled else { return }
            report(EnsembleEvent(member: member, instant: .now, kind: .memberFailed("\(error)")))
        }
    }
}
