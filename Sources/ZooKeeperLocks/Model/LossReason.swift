public import ZooKeeper

/// The reason why a lock was lost.
public enum LossReason: Hashable, Sendable {
    /// The ensemble received nothing from the client for a whole session timeout, and deleted the lock's znode.
    case sessionExpired
    /// The lease was not renewed in time, because the process was paused or the servers did not respond. Another client
    /// may already hold the lock.
    ///
    /// To find the cause, compare the logs of all instances, including those that held no lock. If others lost locks at
    /// the same time, or logged `lost the connection` or `cannot connect to a server`, check the servers and the
    /// network, and run `zklock doctor` to see whether the session timeout is long enough. A pause of one process also
    /// interrupts its own log output and metrics. Under load, check for an overloaded ensemble, a backlog in the
    /// client, and CPU throttling, which pauses a container's process.
    case leaseExpired
    /// The lock's znode was deleted, for example by another client.
    case nodeDeleted
    /// The lock was held for longer than ``DistributedLock/Options/maximumHold``.
    case heldTooLong
    /// The client was closed while the lock was held, or is about to close and is only waiting for the holder to stop.
    case clientClosed
    /// The session ended for another reason, which the error code identifies.
    case sessionEnded(ZooKeeperError.Code)

    init(_ code: ZooKeeperError.Code) {
        switch code {
        case .sessionExpired: self = .sessionExpired
        case .closed: self = .clientClosed
        default: self = .sessionEnded(code)
        }
    }
}
