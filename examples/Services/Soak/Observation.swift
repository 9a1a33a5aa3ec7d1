import ZooKeeper
import ZooKeeperLocks

/// A result that a worker records in its journal, and that is not part of a lock's history.
enum Observation: Codable, Equatable {
    /// A transaction with the guard of a lease has committed or has been rejected.
    ///
    /// If `isLate` is set, the worker sent the transaction after the next holder had been granted the lock.
    case guardedWrite(path: String, token: String, isLate: Bool, isCommitted: Bool)
    /// A `withLocks` call on the key set has ended, after the same client had been granted `overtakes` single keys of
    /// the set ahead of it. `failure` describes an error that no fault explains.
    case keySetCall(isGranted: Bool, overtakes: Int, failure: String?)
    case overloadBegan(calls: Int)
    /// All calls of the worker's last overload burst have ended. `failure` describes the first error that no fault
    /// explains.
    case overloadEnded(grants: Int, failures: Int, failure: String?)
    /// The body of the scheduled job has started. A period is identified by its start in seconds since 1970.
    case jobStarted(period: Int64, token: Int64)
    /// The instance has stopped, so its last attempt, which was for this period, may not count towards the limit.
    case jobStopped(period: Int64)
    /// The job's record shows that this attempt completed the period.
    case jobCompleted(period: Int64, attempt: Int)
    /// The worker has released everything, and its open session still owns the znodes in `leftovers`.
    case inspection(leftovers: [String])
    /// The client has connected to the server with this port, or has no connection.
    case connection(port: Int?)

    /// Describes the error of a call without a timeout, or returns `nil` if a fault explains it. Such a call waits
    /// through every outage, so it can fail only because it loses the lock or its worker shuts down.
    static func failure(_ error: any Error) -> String? {
        switch (error as? LockError)?.category {
        case .lost, .cancelled, .shuttingDown: nil
        case nil where error is CancellationError: nil
        default: "\(error)"
        }
    }
}
