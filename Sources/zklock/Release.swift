import ZooKeeper
import _ZooKeeperToolArguments

/// How long zklock tries to delete its znodes before it exits, and what it reports if that fails.
enum Release {
    /// The limit for a lock that zklock still holds. After a session timeout, working servers release it themselves.
    static func timeout(_ client: ZooKeeperClient) -> Duration { min(client.sessionTimeout, .seconds(30)) }

    static func failure(at path: NodePath, wasHeld: Bool, _ client: ZooKeeperClient) -> String {
        "\(path): "
            + client.explaining("could not \(wasHeld ? "release the lock" : "leave the queue"): no server responded")
            + "; other clients may have to wait until the session expires (timeout \(client.sessionTimeout.brief))"
    }
}
