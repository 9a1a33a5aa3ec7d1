/// A conditional write of a job's control znode whose outcome is unknown.
struct UnconfirmedControlWrite {
    /// What the write was meant to replace.
    var basis: Stored<JobControlRecord>
    /// The value of each attempt. They can differ in their times.
    var values: [JobControlRecord]

    /// Returns whether another client's write has taken the version that this one would have produced.
    func hasFailed(given current: Stored<JobControlRecord>) -> Bool {
        let ownVersion = (basis.version ?? -1) &+ 1
        guard current.version == ownVersion, !isForEarlierZnode(than: current) else { return false }
        return !values.contains { $0 == current.value }
    }

    /// Returns whether the job has been removed since the write.
    func isForEarlierZnode(than current: Stored<JobControlRecord>) -> Bool {
        basis.creationZxid != nil && basis.creationZxid != current.creationZxid
    }
}
