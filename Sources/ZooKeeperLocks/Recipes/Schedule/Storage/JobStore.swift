import ZooKeeper

/// Reads and creates the znodes of a scheduled job.
struct JobStore: Sendable {
    /// The path of the lock that the job's runners hold.
    let path: NodePath
    let client: ZooKeeperClient

    init(_ path: NodePath, client: ZooKeeperClient) throws(ZooKeeperError) {
        for name in ChildName.jobNodes { _ = try path.appending(name) }
        self.path = path
        self.client = client
    }

    func node(of type: (some JobData).Type) -> NodePath { path.appending(unchecked: type.nodeName) }

    func read<Value: JobData>(_ type: Value.Type) async throws(ZooKeeperError) -> Stored<Value> {
        try Stored(try await client.getIfExists(node(of: type)), at: node(of: type))
    }

    /// Reads all znodes, in the order in which an attempt changes them. A later one is therefore never out of date
    /// compared with an earlier one.
    func readState() async throws(ZooKeeperError) -> JobState {
        JobState(
            control: try await read(JobControlRecord.self), history: try await read(JobHistory.self),
            record: try await read(JobRecord.self))
    }

    /// Reads the control znode, and watches it even if it does not exist.
    func watchControl() async throws(ZooKeeperError) -> (control: Stored<JobControlRecord>, watch: Watch) {
        let node = node(of: JobControlRecord.self)
        let (contents, watch) = try await client.getIfExistsAndWatch(node)
        return (try Stored(contents, at: node), watch)
    }

    /// Writes the control znode, and returns `false` if another client has changed it since `old` was read.
    ///
    /// - Parameter acl: The ACL of a new job; see ``create(_:data:acl:)``.
    @discardableResult
    func replace(_ old: Stored<JobControlRecord>, with new: JobControlRecord, acl: [ACL]?) async throws(ZooKeeperError)
        -> Bool
    {
        guard let version = old.version else {
            return try await create(JobControlRecord.self, data: new.data, acl: acl)
        }
        do throws(ZooKeeperError) {
            try await client.direct.set(node(of: JobControlRecord.self), data: new.data, version: version)
            return true
        } catch {
            guard error.code == .badVersion || error.code == .noNode else { throw error }
            return false
        }
    }

    /// Adds an operation that writes `new`, or only checks the znode's version if the value is the same.
    func add<Value>(_ new: inout Stored<Value>, replacing old: Stored<Value>, to transaction: inout Transaction) {
        let node = node(of: Value.self)
        guard let value = new.value, value != old.value else { return transaction.check(node, version: old.version) }
        transaction.set(node, data: value.data, version: old.version)
        new.version = old.version.map { $0 &+ 1 }
    }

    /// Returns the transaction that deletes the job's znodes unless they have changed, or `nil` if a run is in progress or
    /// about to start.
    func deletion(of state: JobState) async throws(ZooKeeperError) -> Transaction? {
        var transaction = Transaction()
        func delete<Value>(_ stored: Stored<Value>) {
            if let version = stored.version { transaction.delete(node(of: Value.self), version: version) }
        }
        delete(state.control)
        delete(state.history)
        delete(state.record)
        guard !transaction.isEmpty else { return transaction }
        // An attempt that starts after this check changes the versions.
        let isInUse = !QueueNames(try await client.childrenIfExists(path) ?? []).contenders.isEmpty
        return isInUse ? nil : transaction
    }

    /// Commits a transaction, and returns `false` if another client has changed or deleted one of its znodes.
    func commitUnlessChanged(_ transaction: Transaction) async throws(ZooKeeperError) -> Bool {
        do throws(ZooKeeperError) {
            _ = try await client.direct.commit(transaction)
            return true
        } catch {
            guard error.code == .badVersion || error.code == .noNode else { throw error }
            return false
        }
    }

    /// Creates one of the job's znodes, and returns `false` if it already exists.
    ///
    /// The znode gets the ACL of the job's record, so that an operator or a cron line that is the first to need it
    /// neither opens the job to other clients nor locks its instances out.
    ///
    /// - Parameter acl: The ACL to use if there is no record or its ACL cannot be read, or `nil` to throw then.
    @discardableResult
    func create(_ type: (some JobData).Type, data: [UInt8] = [], acl: [ACL]?) async throws(ZooKeeperError) -> Bool {
        var chosen: [ACL]
        do throws(ZooKeeperError) {
            chosen = try await client.acl(of: node(of: JobRecord.self)).acl
            try chosen.checkHashes(of: node(of: JobRecord.self))
        } catch {
            guard let acl, error.code == .noNode || error.code == .notAuthorized else { throw error }
            chosen = acl
        }
        while true {
            do throws(ZooKeeperError) {
                try await checkAccess(toNew: node(of: type), acl: chosen)
                try await client.direct.create(node(of: type), data: data, acl: chosen, isWithinRecipe: true)
                return true
            } catch {
                if error.code == .nodeExists { return false }
                guard error.code == .noNode else { throw error }
            }
            // The job's path is missing. Creating it in advance would need a permission on its parent even if it exists.
            try await client.ensureUsablePathExists(path, data: [], acl: chosen)
        }
    }

    /// Throws if a znode with this ACL would lock this client out, and so make the job unusable until it is deleted.
    private func checkAccess(toNew node: NodePath, acl: [ACL]) async throws(ZooKeeperError) {
        guard acl != [.open] else { return }
        // The set raises the version to 1, so the check always fails and the trial changes nothing. Any failure other
        // than a denied set or check is left for the real create to report.
        var trial = Transaction()
        let createIndex = trial.count
        trial.create(node, acl: acl)
        let setIndex = trial.count
        trial.set(node, data: [])
        trial.check(node, version: 0)
        do throws(ZooKeeperError) {
            _ = try await client.direct.commit(trial)
        } catch {
            guard let failed = error.failedOperation else { throw error }
            guard failed > createIndex, error.code == .notAuthorized else { return }
            // A check needs the same permission as a read.
            throw RequestFailure(.notAuthorized).error(operation: failed == setIndex ? "set" : "get", path: node)
        }
    }
}
