/// A ``LossReason`` without its details. The raw value is the `reason` dimension in metrics and logs.
enum LossCause: String, CaseIterable, Sendable {
    case leaseExpired = "lease_expired"
    case sessionExpired = "session_expired"
    case nodeDeleted = "node_deleted"
    case heldTooLong = "held_too_long"
    case clientClosed = "client_closed"
    case sessionEnded = "session_ended"

    init(_ reason: LossReason) {
        self =
            switch reason {
            case .leaseExpired: .leaseExpired
            case .sessionExpired: .sessionExpired
            case .nodeDeleted: .nodeDeleted
            case .heldTooLong: .heldTooLong
            case .clientClosed: .clientClosed
            case .sessionEnded: .sessionEnded
            }
    }
}

extension LossReason {
    /// A clause that explains the loss in a log message.
    var explanation: String {
        switch self {
        case .leaseExpired:
            "the lease was not renewed in time (this process was paused, or the network or the servers were too slow)"
        case .sessionExpired: "the session expired"
        case .nodeDeleted: "another client broke the lock or deleted its znode"
        case .heldTooLong: "the holder exceeded its maximum hold time"
        case .clientClosed: "the client was closed"
        case .sessionEnded(let code): "the session ended (\(code))"
        }
    }
}
