import ZooKeeper

/// Deletes the znodes of the keys that no instance of a ``JobSet`` has any more, as part of an ``ExpirySweep``.
///
/// The sweep marks a job as absent if its own instance lacks the key. An instance that has the key watches the control znode,
/// and takes the mark back. One of version 2.0.0 drops the mark when it publishes its next period, so the job is kept beyond
/// that time too. That also keeps a key that is added again from repeating the current period, unless that is its last one.
enum JobRemoval {
    enum Verdict: Equatable { case keep, mark, delete }

    /// Decides on a job whose key the sweeping instance does not have. Times are in milliseconds.
    ///
    /// - Parameters:
    ///   - serverTime: The current time on the servers' clock.
    ///   - jobTime: The current time on the job's clock.
    static func verdict(on state: JobState, retention: Int64, serverTime: Int64, jobTime: Int64) -> Verdict {
        // A job that no set has run, or that cron runs, does not belong to the set.
        guard let control = state.control.value, let membership = control.membership,
            control.timetable?.isExternal != true
        else { return .keep }
        guard membership == .absent else { return .mark }
        let writeTimes = [
            state.control.modificationTime, state.history.modificationTime, state.record.modificationTime,
        ]
        let isUnchanged = writeTimes.compactMap(\.self).allSatisfy { serverTime - $0 >= retention }
        let isOverdue = control.timetable?.due.map { jobTime - $0 >= retention } ?? true
        return isUnchanged && isOverdue ? .delete : .keep
    }

    static func sweep(of set: JobSet) -> ExpirySweep {
        ExpirySweep(under: set.path, lifetime: set.retention, progress: SweepPosition.self) {
            [path = set.path, retention = set.retention.milliseconds, clock = set.options.clock] names, fence, client in
            var denial: ZooKeeperError?
            for name in names {
                // The sweep can outlast its set, and another set can have replaced that.
                guard let entries = (RunningJobs.of(client).identity(at: path) as? JobTable)?.entries else { return }
                guard let job = try? path.appending(name), entries[job] == nil else { continue }
                do throws(ZooKeeperError) {
                    try await inspect(job, retention: retention, clock: clock, fence, client)
                } catch {
                    guard error.code == .notAuthorized else { throw LockError.session(error) }
                    denial = error
                }
            }
            if let denial { throw LockError.session(denial) }
        }
    }

    private static func inspect(
        _ path: NodePath, retention: Int64, clock: (any JobClock)?, _ fence: RemovalFence, _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) {
        guard let store = try? JobStore(path, client: client) else { return }
        let state: JobState
        do throws(ZooKeeperError) {
            state = try await store.readState()
        } catch {
            // A znode that is unreadable or contains other data is not the set's.
            if error.code == .notAuthorized || error.code == .invalidArgument { return }
            throw error
        }
        switch verdict(
            on: state, retention: retention, serverTime: fence.now, jobTime: clock?.now.milliseconds ?? fence.now)
        {
        case .keep: break
        case .mark:
            guard var control = state.control.value else { return }
            control.membership = .absent
            // An instance of 2.0.0 without periods writes the znode only to replace another schedule.
            if control.timetable?.schedule == JobSchedule.onRequest.summary { control.timetable?.schedule = "none" }
            try await store.replace(state.control, with: control, acl: nil)
        case .delete:
            guard let deletion = try await store.deletion(of: state) else { return }
            _ = try await store.commitUnlessChanged(fence.guard(deletion))
        }
    }
}
