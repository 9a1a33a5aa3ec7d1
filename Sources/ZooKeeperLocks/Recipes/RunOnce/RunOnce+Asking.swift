import ZooKeeper

/// Asks the servers for a result and for its age.
extension RunOnce {
    /// Asks again while the servers do not answer.
    func ask<R>(
        _ patience: Patience, _ question: () async throws(ZooKeeperError) -> R
    ) async throws(LockError) -> R {
        try await patience.ask(about: path, lock: lock.path, question)
    }

    // MARK: The result

    func look() async throws(ZooKeeperError) -> RunOnceView {
        do throws(ZooKeeperError) {
            let (data, stat) = try await client.get(result)
            return RunOnceView(data, stat)
        } catch {
            guard error.code == .noNode else { throw error }
            return .nothing
        }
    }

    /// Does the same for a caller that may write the result next.
    ///
    /// - Throws: Also `invalidArgument` if the znode has data of another program.
    func lookForOwn() async throws(ZooKeeperError) -> RunOnceView {
        let view = try await look()
        guard view.isForeign else { return view }
        throw ZooKeeperError(
            .invalidArgument, operation: "run once", path: result,
            detail: "this znode has data that is not a result, and is not overwritten: use another path, or delete it")
    }

    func judged(
        _ view: RunOnceView, _ judgement: RunOnceJudgement
    ) async throws(ZooKeeperError) -> RunOnceJudgement.Verdict {
        var isOver = false
        if judgement.dependsOnTime(view), let life = judgement.timeToLive {
            isOver = try await hasPassed(life, since: view.moment)
        }
        return judgement.verdict(on: view, isOver: isOver)
    }

    // MARK: Its age

    /// Returns whether `life` has passed since a write. Asks the servers for the time only if that is necessary.
    private func hasPassed(_ life: Duration, since write: ServerClock.Moment) async throws(ZooKeeperError) -> Bool {
        let clock = client.serverClock
        if let isOver = clock.hasPassed(life, since: write) { return isOver }
        do throws(ZooKeeperError) {
            if !clock.isSecret(below: result) {
                try await readClock()
                return clock.hasPassed(life, since: write) ?? true
            }
        } catch {
            switch error.code {
            // The result is gone.
            case .noNode: return true
            case .notAuthorized, .nodeExists: clock.keepSecret(below: result)
            default: throw error
            }
        }
        let age = Owner.milliseconds - write.time
        return age < -ServerClock.tolerance || .milliseconds(age) >= life
    }

    /// Reads the servers' clock. Tries again while a server is busy or not ready, until the request timeout.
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

    /// Notes when a result was stored, so that the process that stored it need not ask for the time.
    ///
    /// - Parameter results: The results of the transaction that stored it.
    func noteTime(of results: [Transaction.Result], sentAt begin: ContinuousClock.Instant) {
        // Where the transaction had to wait for a connection, nobody knows when it was executed.
        guard options.timeToLive != nil, .now - begin < .milliseconds(ServerClock.tolerance),
            let stat = results.lazy.compactMap({ if case .set(let stat) = $0 { stat } else { nil } }).first
        else { return }
        client.serverClock.note(.init(zxid: stat.mzxid, time: stat.mtime), sentAt: begin)
    }
}
