import _ZooKeeperMutex

@testable import ZooKeeper

extension Session {
    /// Whether a shutdown has reached this session.
    var isShuttingDown: Bool { core.withLock { $0.shutdown != nil } }
}
