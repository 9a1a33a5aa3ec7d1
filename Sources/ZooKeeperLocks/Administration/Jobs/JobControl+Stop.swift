public import ZooKeeper

extension JobControl {
    /// Cancels the run in progress, on whichever instance has it, and waits for it to end.
    ///
    /// The stop is stored first, so the run's period is not retried even if its instance crashes. Later periods and
    /// requested runs still start. The instance holds the job's lock until the body has ended. Cancelling the calling
    /// task does not undo a stored stop.
    ///
    /// A stopped run has a ``JobRun/stop`` and the outcome `failed`, or `interrupted` after a crash. It resets the
    /// gauge `zookeeper.job.last_failed`. To keep the job stopped, first pause it and withdraw any request.
    ///
    /// The stop stays in effect if the run has not ended within `timeout`. Between two attempts of a period, no run is
    /// in progress, so this method does nothing and the retry still starts.
    ///
    /// - Parameters:
    ///   - reason: Why the run is stopped, in at most 1,024 bytes. If it was already stopped, the first reason is kept.
    ///   - user: Who stops the run, in at most 256 bytes. The default is the user who runs this process.
    ///   - timeout: How long to wait for the run to end.
    /// - Returns: The run, or `nil` if none was in progress. Its outcome is `running` if it has not ended in time, and
    ///   `succeeded` if the body returned before its instance received the stop.
    /// - Throws: `ZooKeeperError` with the code `noNode` if there is no job at ``path``, `invalidArgument` if the run's
    ///   instance does not accept stops, or `dataTooLarge`. After a connection error, the stop may be stored.
    @discardableResult
    public func stop(reason: String, by user: String? = nil, timeout: Duration = .seconds(30))
        async throws(ZooKeeperError) -> JobRun?
    {
        try check(reason, named: "reason", limit: 1024, operation: "stop")
        let stop = JobRecord.Stop(owner: try owner(user, operation: "stop"), reason: reason)
        guard let attempt = try await submit(stop) else { return nil }
        let holder = try path.appending(attempt.holder)
        let deadline = ContinuousClock.now + timeout.bounded
        var run = JobRun(attempt, isHeld: true)
        while run.outcome == .running, ContinuousClock.now < deadline {
            var change: Watch?
            try await repeating("stop") { () async throws(ZooKeeperError) in
                let (stat, watch) = try await client.existsAndWatch(holder)
                let latest = try await store.readState().attempts.last { $0.holder == attempt.holder }
                run = JobRun(latest ?? attempt, isHeld: stat != nil)
                change = watch
                return true
            }
            if run.outcome == .running, let change { await Watch.waitForAny(of: [change], until: deadline) }
        }
        return run
    }

    /// Stores the stop in the running attempt, and returns that attempt. Returns `nil` if no run is in progress, or if
    /// another period's run has begun since the first try.
    private func submit(_ stop: JobRecord.Stop) async throws(ZooKeeperError) -> JobRecord? {
        // The attempt for which an earlier try sent the stop, which may or may not have been stored.
        var lastSent: JobRecord?
        // The attempt whose stop is known to be stored.
        var stopped: JobRecord?
        // The closure returns whether there is nothing left to write.
        try await repeating("stop") { () async throws(ZooKeeperError) in
            // Nothing is written if no run is found, so an outdated read would not be noticed.
            try await client.sync(path)
            let (state, runs) = try await store.readRuns()
            guard state.exists else { throw missingJob("stop") }
            // The response may have been lost, or another operator may have been faster.
            if let stored = state.attempts.last(where: { $0.holder == lastSent?.holder && $0.stop != nil }) {
                stopped = stored
                return true
            }
            guard let attempt = state.attempts.last, runs.first?.outcome == .running else { return true }
            // After a conflict, stop a retry of the same period, but not the run of another period.
            if let lastSent, lastSent.scheduled != attempt.scheduled { return true }
            guard attempt.acceptsStop == true else {
                throw error(
                    .invalidArgument, "stop",
                    "the run on \(attempt.owner) cannot be stopped, because that process does not watch for a stop; "
                        + "pause the job, and then break its lock")
            }
            let changed = attempt.stopped(attempt.stop ?? stop)
            lastSent = changed
            var new = state
            var transaction = Transaction()
            new.update(changed)
            store.add(&new.history, replacing: state.history, to: &transaction)
            store.add(&new.record, replacing: state.record, to: &transaction)
            let isStored = try await store.commitUnlessChanged(transaction)
            if isStored { stopped = changed }
            return isStored
        }
        return stopped
    }
}
