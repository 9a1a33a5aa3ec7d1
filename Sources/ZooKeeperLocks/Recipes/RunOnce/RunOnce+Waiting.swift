import ZooKeeper

/// Waits concurrently for a result and for the lock, whichever comes first.
extension RunOnce {
    enum WaitOutcome: Sendable {
        case lockAcquired(Lease)
        case resolved(RunOnceEvaluator.Decision)
    }

    private enum WaitEvent: Sendable {
        case lock(Result<Lease, LockError>)
        /// `nil` if the result cannot be watched. The wait for the lock continues in that case.
        case result(RunOnceEvaluator.Decision?)
    }

    func waitForResultOrLock(
        _ evaluator: RunOnceEvaluator, contention: Promise<Void>, within timeout: Duration?, file: String, line: Int
    ) async throws(LockError) -> WaitOutcome {
        // The lock is requested in a child task, which cannot detect that the caller is the holder.
        if timeout == nil, !Task.isCancelled {
            try WaitPlan.checkForSelfDeadlock(lock.queue, holding: Nesting(of: client))
        }
        let onPosition: @Sendable (QueuePosition) -> Void = { if $0.ahead > 0 { contention.resolve(()) } }
        let role = await withTaskGroup(of: WaitEvent.self) { group -> Result<WaitOutcome, LockError> in
            group.addTask {
                do throws(LockError) {
                    return .lock(
                        .success(
                            try await lock.acquire(
                                timeout: timeout, onPosition: timeout == .zero ? nil : onPosition, file: file,
                                line: line)))
                } catch {
                    return .lock(.failure(error))
                }
            }
            group.addTask {
                // A call that gets the lock immediately needs no watch.
                guard timeout != .zero, await contention.valueUnlessCancelled() != nil else { return .result(nil) }
                return .result(try? await waitForResult(evaluator))
            }
            var role: Result<WaitOutcome, LockError>?
            for await event in group {
                switch event {
                case .result(let decision?) where role == nil: role = .success(.resolved(decision))
                case .lock(let lease) where role == nil: role = lease.map { .lockAcquired($0) }
                // The lock was granted, but the result arrived first.
                case .lock(.success(let lease)): await lease.release()
                case .lock, .result: break
                }
                if role != nil { group.cancelAll() }
            }
            return role ?? .failure(.cancelled(path))
        }
        return try role.get()
    }

    /// Waits for a new result or a shared failure.
    private func waitForResult(_ evaluator: RunOnceEvaluator) async throws(ZooKeeperError) -> RunOnceEvaluator.Decision
    {
        var cursor = ChangeCursor()
        var seen = evaluator.baseline
        let outcome = try await cursor.next(&seen) { seen async throws(ZooKeeperError) in
            while true {
                let (hasChanged, watch) = try await watchResult(since: seen)
                guard hasChanged else { return (RunOnceEvaluator.Decision?.none, watch) }
                let snapshot = try await readResult()
                seen = snapshot.zxid
                let decision = evaluator.decision(for: snapshot, isExpired: true)
                if decision != .compute { return (decision, watch) }
            }
        }
        guard let outcome else { throw ZooKeeperError(.cancelled, operation: "get", path: result) }
        return outcome
    }

    /// Watches the result without downloading it. A missing one is watched through its parent, because the server would
    /// keep a watch on a znode that is never created.
    private func watchResult(since zxid: Int64) async throws(ZooKeeperError) -> (hasChanged: Bool, Watch) {
        let (names, parentWatch) = try await client.childrenAndWatch(path)
        guard names.contains(Self.resultName) else { return (false, parentWatch) }
        guard zxid != RunOnceSnapshot.missing.zxid else { return (true, parentWatch) }
        let (stat, watch) = try await client.existsAndWatch(result)
        return (stat?.mzxid != zxid, watch)
    }
}
