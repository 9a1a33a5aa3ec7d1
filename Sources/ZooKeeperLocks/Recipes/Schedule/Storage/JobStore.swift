import ZooKeeper

/// Reads and creates the znodes of a scheduled job.
struct JobStore: Sendable {
    static let nodeNames = [JobRecord.nodeName, JobHistory.nodeName, JobControlRecord.nodeName]

    /// The path of the lock that the job's runners hold.
    let path: NodePath
    let client: ZooKeeperClient

    init(_ path: NodePath, client: ZooKeeperClient) throws(ZooKeeperError) {
        for name in Self.nodeNames { _ = try path.appending(name) }
        (self.path, self.client) = (path, client)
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
        while true {
            do throws(ZooKeeperError) {
                let (data, stat, watch) = try await client.getAndWatch(node)
                return (try Stored((data, stat), at: node), watch)
            } catch {
                guard error.code == .noNode else { throw error }
            }
            let (stat, watch) = try await client.existsAndWatch(node)
            if stat == nil { return (Stored(), watch) }
        }
    }

    /// Writes the control znode, and returns `false` if another client has changed it since `old` was read.
    ///
    /// - Parameter acl: The ACL for the znode and the job's path, if they have to be created.
    func replace(_ old: Stored<JobControlRecord>, with new: JobControlRecord, acl: [ACL]) async throws(ZooKeeperError)
        -> Bool
    {
        let node = node(of: JobControlRecord.self)
        do throws(ZooKeeperError) {
            if let version = old.version {
                try await client.set(node, data: new.data, version: version)
            } else {
                try await client.ensureExists(path, acl: acl)
                try await client.create(node, data: new.data, acl: acl)
            }
            return true
        } catch {
            guard [.badVersion, .noNode, .nodeExists].contains(error.code) else { throw error }
            return false
        }
    }
}
