import ZooKeeper

/// Reads the stored result and determines its age.
extension RunOnce {
    /// Runs `operation`, and retries it while the servers do not respond.
    func ask<R>(
        _ retry: Patience, _ operation: () async throws(ZooKeeperError) -> R
    ) async throws(LockError) -> R {
        try await retry.ask(about: path, lock: lock.path, operation)
    }

    // MARK: Reading the result

    func look() async throws(ZooKeeperError) -> RunOnceView {
        do throws(ZooKeeperError) {
            let (data, stat) = try await client.get(result)
            return RunOnceView(data, stat)
        } catch {
            guard error.code == .noNode else { throw error }
            return .nothing
        }
    }

    /// Reads the result on behalf of a caller that may overwrite it.
    ///
    /// - Throws: `invalidArgument` if the znode contains another application's data, or any error from the read.
    func lookForOwn() async throws(ZooKeeperError) -> RunOnceView {
        let snapshot = try await look()
        guard snapshot.isForeign else { return snapshot }
        throw ZooKeeperError(
            .invalidArgument, operation: "run once", path: result,
            detail: "the znode contains unrecognized data and was not overwritten; delete it or use another path")
    }

    func judged(
        _ snapshot: RunOnceView, _ evaluator: RunOnceJudgement
    ) async throws(ZooKeeperError) -> RunOnceJudgement.Verdict {
        var isExpired = false
        if evaluator.dependsOnTime(snapshot), let duration = evaluator.timeToLive {
            isExpired = try await hasPassed(duration, since: snapshot.moment)
        }
        return evaluator.verdict(on: snapshot, isOver: isExpired)
    }

    // MARK: Expiry

    /// Returns whether `duration` has passed since `write`. Reads the server time only if necessary.
    private func hasPassed(_ duration: Duration, since write: ServerClock.Moment) async throws(ZooKeeperError) -> Bool {
        let clock = client.serverClock
        if let isExpired = clock.hasPassed(duration, since: write) { return isExpired }
        do throws(ZooKeeperError) {
            if !clock.isSecret(below: result) {
                try await readClock()
                return clock.hasPassed(duration, since: write) ?? true
            }
        } catch {
            switch error.code {
            // The result was deleted.
            case .noNode: return true
            case .notAuthorized, .nodeExists: clock.keepSecret(below: result)
            default: throw error
            }
        }
        let age = Owner.milliseconds - write.time
        return age < -ServerClock.tolerance || .milliseconds(age) >= duration
    }

    /// Reads the server time. Retries until the request timeout while the server is busy or not ready.
    private func readClock() async throws(ZooKeeperError) {
        let limit = ContinuousClock.now + client.configuration.requestTimeout
        while true {
            do throws(ZooKeeperError) {
                return try await client.readServerClock(below: result)
            } catch {
                guard error.code.isBusy, ContinuousClock.now < limit else { throw error }
                // If the task is cancelled during the pause, the next attempt throws.
                await error.pauseIfBusy()
            }
        }
    }

    /// Records the timestamp of a result that this process stored, which saves reading the server time later.
    ///
    /// - Parameter results: The results of the transaction that stored the result.
    func noteTime(of results: [Transaction.Result], sentAt begin: ContinuousClock.Instant) {
        // If the transaction was slow, for example because it waited for a connection, the local time at which it ran
        // is unknown.
        guard options.timeToLive != nil, .now - begin < .milliseconds(ServerClock.tolerance),
            let stat = results.lazy.compactMap({ if case .set(let stat) = $0 { stat } else { nil } }).first
        else { return }
        client.serverClock.note(.init(zxid: stat.mzxid, time: stat.mtime), sentAt: begin)
    }
}
