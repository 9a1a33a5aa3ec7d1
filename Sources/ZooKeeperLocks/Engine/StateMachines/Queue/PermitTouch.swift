import ZooKeeper

/// Interprets the reads with which a semaphore's contenders touch each other's znodes; see `QueueMachine+Sharing.swift`.
enum PermitTouch {
    /// The number of waiters that one contender wakes. The waiter behind them continues with the next ones.
    static let maximumFollowers = 128

    /// Returns the followers to touch, last first, so that each finds its own znode touched when it wakes.
    ///
    /// - Parameter recordSize: The size of the caller's record, which predicts how much data each touch copies.
    static func order(of followers: [String], recordSize: Int) -> [String] {
        followers.prefix(256 * 1024 / max(recordSize, 1)).reversed()
    }

    /// Returns the request that touches a follower's znode, or `nil` if that has already been written to or deleted.
    static func request(for node: NodePath, after read: RequestResult) -> Request? {
        guard case .success(.data(let data, let stat)) = read, stat.version == 0 else { return nil }
        return .set(node, data: data, version: 0)
    }

    /// Returns whether a contender's own znode has been touched. A write that changed the record, such as a revocation
    /// request, does not count, because it may have happened while the contender still had to wait. Only
    /// contenders rewrite a znode unchanged. If another tool did, the successor could miss free permits until a release.
    static func isTouched(_ read: RequestResult, record: [UInt8], _ injectedBugs: InjectedBugs = .none) -> Bool {
        guard case .success(.data(let data, let stat)) = read, stat.version > 0 else { return false }
        return data == record || injectedBugs.takesAnyWriteForTouch
    }
}
