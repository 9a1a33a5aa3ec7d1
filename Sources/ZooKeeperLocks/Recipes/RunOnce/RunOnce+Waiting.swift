import ZooKeeper

/// Waits for a result and for the turn to compute one, at the same time.
extension RunOnce {
    enum Role: Sendable {
        case computes(Lease)
        case over(RunOnceJudgement.Verdict)
    }

    private enum News: Sendable {
        case lock(Result<Lease, LockError>)
        /// `nil` if the result cannot be watched. The turn to compute comes all the same.
        case result(RunOnceJudgement.Verdict?)
    }

    func role(
        _ judgement: RunOnceJudgement, within timeout: Duration?, file: String, line: Int
    ) async throws(LockError) -> Role {
        let role = await withTaskGroup(of: News.self) { group -> Result<Role, LockError> in
            group.addTask {
                do throws(LockError) {
                    return .lock(.success(try await lock.acquire(timeout: timeout, file: file, line: line)))
                } catch {
                    return .lock(.failure(error))
                }
            }
            group.addTask {
                do throws(ZooKeeperError) {
                    return .result(try await news(judgement))
                } catch {
                    return .result(nil)
                }
            }
            var role: Result<Role, LockError>?
            for await news in group {
                switch news {
                case .result(let verdict?) where role == nil: role = .success(.over(verdict))
                case .lock(let lease) where role == nil: role = lease.map { .computes($0) }
                // The turn came, but the result was there first.
                case .lock(.success(let lease)): await lease.release()
                case .lock, .result: break
                }
                if role != nil { group.cancelAll() }
            }
            return role ?? .failure(.cancelled(path))
        }
        return try role.get()
    }

    /// Waits for a result that was not there before, or for the failure of a computation.
    private func news(_ judgement: RunOnceJudgement) async throws(ZooKeeperError) -> RunOnceJudgement.Verdict {
        var cursor = ChangeCursor()
        var judgement = judgement
        let news = try await cursor.next(&judgement) { judgement async throws(ZooKeeperError) in
            while true {
                do throws(ZooKeeperError) {
                    let (data, stat, watch) = try await client.getAndWatch(result)
                    let verdict = judgement.verdict(on: RunOnceView(data, stat), isOver: true)
                    return (verdict == .compute ? nil : verdict, watch)
                } catch {
                    guard error.code == .noNode else { throw error }
                }
                let (stat, watch) = try await client.existsAndWatch(result)
                if stat == nil { return (nil, watch) }
            }
        }
        guard let news else { throw ZooKeeperError(.cancelled, operation: "get", path: result) }
        return news
    }
}
