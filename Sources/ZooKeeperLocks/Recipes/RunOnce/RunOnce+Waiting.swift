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
        _ evaluator: RunOnceEvaluator, within timeout: Duration?, file: String, line: Int
    ) async throws(LockError) -> WaitOutcome {
        // The lock is requested in a child task, which cannot detect that the caller is the holder.
        if timeout == nil, !Task.isCancelled {
            try WaitPlan.checkForSelfDeadlock(lock.queue, holding: Nesting(of: client))
        }
        let role = await withTaskGroup(of: WaitEvent.self) { group -> Result<WaitOutcome, LockError> in
            group.addTask {
                do throws(LockError) {
                    return .lock(.success(try await lock.acquire(timeout: timeout, file: file, line: line)))
                } catch {
                    return .lock(.failure(error))
                }
            }
            group.addTask {
                do throws(ZooKeeperError) {
                    return .result(try await waitForResult(evaluator))
                } catch {
                    return .result(nil)
                }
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
        var evaluator = evaluator
        let outcome = try await cursor.next(&evaluator) { evaluator async throws(ZooKeeperError) in
            while true {
                do throws(ZooKeeperError) {
                    let (data, stat, watch) = try await client.getAndWatch(result)
                    let decision = evaluator.decision(for: RunOnceSnapshot(data, stat), isExpired: true)
                    return (decision == .compute ? nil : decision, watch)
                } catch {
                    guard error.code == .noNode else { throw error }
                }
                let (stat, watch) = try await client.existsAndWatch(result)
                if stat == nil { return (nil, watch) }
            }
        }
        guard let outcome else { throw ZooKeeperError(.cancelled, operation: "get", path: result) }
        return outcome
    }
}
