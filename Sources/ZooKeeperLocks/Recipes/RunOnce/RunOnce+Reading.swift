import ZooKeeper

/// Reads the stored result and determines its age.
extension RunOnce {
    /// Runs `operation`, and retries it while the servers do not respond.
    func retrying<R>(
        _ retry: RetryDeadline, _ operation: () async throws(ZooKeeperError) -> R
    ) async throws(LockError) -> R {
        try await retry.perform(with: client, on: path, lock: lock.path, operation)
    }

    // MARK: Reading the result

    /// Makes a call's first check. It counts as waiting, because the reads of a stampede would delay every other lock.
    func checkResult(within timeout: Duration?) async throws -> (RunOnceEvaluator, RunOnceEvaluator.Decision) {
        let place = try WaitingPlace.take(
            for: .runOnce, at: lock.path, hasTimeout: timeout != nil, on: client, metrics: lock.queue.metrics)
        defer { place?.leave() }
        let retry = RetryDeadline(timeout)
        return try await client.endingAtShutdownInOutage(on: path) { () async throws(LockError) in
            let snapshot = try await retrying(retry) { () async throws(ZooKeeperError) in
                try await readResultForWriting()
            }
            let evaluator = RunOnceEvaluator(
                timeToLive: options.timeToLive, baseline: snapshot.zxid,
                acceptsSuperseded: client.behavior.acceptsSupersededResults)
            let decision = try await retrying(retry) { () async throws(ZooKeeperError) in
                try await evaluate(snapshot, evaluator)
            }
            return (evaluator, decision)
        }
    }

    func readResult() async throws(ZooKeeperError) -> RunOnceSnapshot {
        try await calls.resultReads.perform("get", on: result, with: client) { () async throws(ZooKeeperError) in
            try await client.getIfExists(result).map(RunOnceSnapshot.init) ?? .missing
        }
    }

    /// Reads the result on behalf of a caller that may overwrite it.
    ///
    /// - Throws: `invalidArgument` if the znode contains another application's data, or any error from the read.
    func readResultForWriting() async throws(ZooKeeperError) -> RunOnceSnapshot {
        let snapshot = try await readResult()
        guard snapshot.isForeign else { return snapshot }
        throw ZooKeeperError(
            .invalidArgument, operation: "run once", path: result,
            detail: "the znode contains unrecognized data and was not overwritten; delete it or use another path")
    }

    func evaluate(
        _ snapshot: RunOnceSnapshot, _ evaluator: RunOnceEvaluator
    ) async throws(ZooKeeperError) -> RunOnceEvaluator.Decision {
        var isExpired = false
        if evaluator.dependsOnTime(snapshot), let duration = evaluator.timeToLive {
            isExpired = try await hasPassed(duration, since: snapshot.timestamp)
        }
        return evaluator.decision(for: snapshot, isExpired: isExpired)
    }

    // MARK: Expiry

    /// Returns whether `duration` has passed since `write`. Reads the server time only if necessary.
    private func hasPassed(_ duration: Duration, since write: ServerClock.WriteTimestamp) async throws(ZooKeeperError)
        -> Bool
    {
        let clock = client.serverClock
        if let isExpired = clock.hasPassed(duration, since: write) { return isExpired }
        do throws(ZooKeeperError) {
            if !clock.isReadDenied(below: result) {
                try await readClock()
                return clock.hasPassed(duration, since: write) ?? true
            }
        } catch {
            switch error.code {
            // The result was deleted.
            case .noNode: return true
            case .notAuthorized, .nodeExists: clock.recordReadDenied(below: result)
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
                return try await calls.clockReads.perform("commit", on: result, with: client) {
                    () async throws(ZooKeeperError) in
                    try await client.readServerClock(below: result)
                }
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
    func recordTimestamp(of results: [Transaction.Result], sentAt begin: ContinuousClock.Instant) {
        // If the transaction was slow, for example because it waited for a connection, the local time at which it ran
        // is unknown.
        guard options.timeToLive != nil, .now - begin < .milliseconds(ServerClock.tolerance),
            let stat = results.lazy.compactMap({ if case .set(let stat) = $0 { stat } else { nil } }).first
        else { return }
        client.serverClock.record(.init(zxid: stat.mzxid, time: stat.mtime), sentAt: begin)
    }
}
