import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Comment {
    /// Marks an expectation that correct code can fail by running late, so that ``SchedulingDelayTolerance`` may excuse
    /// it. Never mark a check of mutual exclusion, permit limits, token order or stored data.
    package static var timing: Comment { "[depends on timing]" }

    /// Returns ``timing`` with details for the failure message.
    package static func timing(_ details: String) -> Comment { "\(timing.rawValue) \(details)" }
}

extension Issue {
    /// Whether the issue is an expectation that is marked as timing-dependent, or an error that a stall can cause.
    var canResultFromLateness: Bool {
        comments.contains { $0.rawValue.hasPrefix(Comment.timing.rawValue) } || error?.canResultFromLateness == true
    }
}

extension Error {
    fileprivate var canResultFromLateness: Bool {
        switch self as any Error {
        case is TimeLimitExceeded, is ConditionTimedOut, LockError.timedOut: true
        case LockError.lost(_, let reason, _): [.leaseExpired, .sessionExpired].contains(reason)
        case LockError.session(let cause): cause.canResultFromLateness
        case let error as ZooKeeperError:
            [.requestTimedOut, .connectTimedOut, .connectionLost, .sessionExpired].contains(error.code)
        case let error as TestKitError: [.notReady, .noAnswer, .noLeader].contains(error.code)
        default: false
        }
    }
}
