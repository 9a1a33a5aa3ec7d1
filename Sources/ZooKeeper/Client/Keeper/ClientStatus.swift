import Logging

/// What the parts of a client may read of its life cycle. Only the ``SessionKeeper`` changes it.
protocol ClientStatus: AnyObject, Sendable {
    var configuration: ZooKeeperClient.Configuration { get }
    var state: SessionState { get }
    /// The session that requests are sent on, or `nil` if there is currently none.
    var currentSession: Session? { get }
    /// The credentials that each new session presents.
    var credentials: [Credential] { get }
    var failures: SessionFailures { get }
}

extension ClientStatus {
    var logger: Logger { configuration.logger }
    var isClosed: Bool { state == .closed }
}

/// Why a client has no established session.
struct SessionFailures: Sendable {
    /// Why the most recent session could not be opened, or `nil` once a session has been opened.
    var openError: ZooKeeperError?
    /// Why the most recent session was rejected before any request succeeded, or `nil` once a server has responded.
    var rejection: ZooKeeperError?
    /// Why the servers rejected a session that had been established, until the next one is.
    var causeOfLoss: ZooKeeperError?
}
