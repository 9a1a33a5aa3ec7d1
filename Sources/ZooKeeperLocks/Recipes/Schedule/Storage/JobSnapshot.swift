import ZooKeeper

/// What one instance of a job has last read. The watch saves it from reading an unchanged control znode again.
struct JobSnapshot: Sendable {
    var control: Stored<JobControlRecord>
    /// `nil` if the session has no room for it, in which case the instance must poll.
    var watch: Watch?
    /// It was read after `control`.
    var record: Stored<JobRecord>
    /// Known only from the instance's own run, until the next read of the record.
    var history: Stored<JobHistory>?

    /// Whether no change of the control znode has been reported.
    var isWatching: Bool { watch?.hasEnded == false }
}

extension JobStore {
    /// Returns the current contents of the control znode and the record.
    ///
    /// - Parameters:
    ///   - run: What the caller's run has written since `previous`. That is not read back unless the control znode has changed again.
    ///   - watchLimit: The size of the session's watches from which no further one is set.
    func refresh(_ previous: JobSnapshot?, after run: JobSnapshot? = nil, watchLimit: Int) async throws(ZooKeeperError)
        -> JobSnapshot
    {
        if var snapshot = previous, snapshot.isWatching {
            snapshot.record = try await read(JobRecord.self)
            snapshot.history = nil
            // The event for any earlier change of the control znode has preceded that response.
            if snapshot.isWatching { return snapshot }
        }
        let (control, watch) = try await readControl(watchLimit: watchLimit)
        if let run, control.version == run.control.version, control.creationZxid == run.control.creationZxid {
            return JobSnapshot(control: control, watch: watch, record: run.record, history: run.history)
        }
        return JobSnapshot(control: control, watch: watch, record: try await read(JobRecord.self))
    }

    private func readControl(watchLimit: Int) async throws(ZooKeeperError) -> (Stored<JobControlRecord>, Watch?) {
        let watchBytes = client.currentSession?.watchBytes ?? 0
        do throws(ZooKeeperError) {
            if watchBytes < watchLimit { return try await watchControl() }
        } catch {
            guard error.code == .tooManyWatches else { throw error }
        }
        return (try await read(JobControlRecord.self), nil)
    }

    /// Returns whether the job's lock has contenders. If so, the watch reports a change of its queue, unless the session
    /// has no room for one.
    func watchQueue() async throws(ZooKeeperError) -> (isBusy: Bool, watch: Watch?) {
        let names: [String]
        var watch: Watch?
        do throws(ZooKeeperError) {
            let listing = try await nilIfMissing(await client.childrenAndWatch(path))
            names = listing?.names ?? []
            watch = listing?.watch
        } catch {
            guard error.code == .tooManyWatches else { throw error }
            names = try await client.childrenIfExists(path) ?? []
        }
        let isBusy = !QueueNames(names).contenders.isEmpty
        return (isBusy, isBusy ? watch : nil)
    }
}
