/// The state of a client's connection to the ensemble.
public enum SessionState: Hashable, Sendable {
    /// The client is establishing the first connection of a session.
    case connecting
    /// The client is connected, and the server is responding to its requests.
    case connected
    /// The connection is lost, but the session and its ephemeral znodes may still exist. The client reconnects
    /// automatically.
    ///
    /// A disconnected client cannot determine whether its session has expired until it reconnects.
    case suspended
    /// The servers have expired the session and deleted its ephemeral znodes. The client automatically opens a new
    /// session.
    case expired
    /// The servers rejected a credential, so the session cannot be used. The client keeps trying with new sessions.
    case authenticationFailed
    /// The client was closed with ``ZooKeeperClient/close()``.
    case closed
}
