import _ZooKeeperMutex

extension ZooKeeperClient {
    /// How long the client has been disconnected, or has had requests pending without any response.
    package var silence: Duration {
        let start =
            keeper.broadcast.disconnectedSince ?? keeper.currentSession?.core.withLock(\.requests.unansweredSince)
        return start.map { .now - $0 } ?? .zero
    }

    /// Whether the client is connected to a server that responds. The limit is below the second for which a lock call
    /// waits for its cleanup, so that a call which has timed out detects a silent server by itself.
    package var isServerResponding: Bool { state == .connected && silence < .milliseconds(500) }

    /// Returns the description of a timeout, followed by the reasons why the servers are unavailable, if any are known.
    package func explaining(_ timeout: String) -> String { keeper.outages.explaining(timeout) }

    /// Returns the error for a call that has timed out because the servers rejected its requests temporarily or the
    /// process could not open a session. Returns `nil` if neither is the case.
    package func timeoutError(operation: String, path: NodePath?) -> ZooKeeperError? {
        keeper.outages.obstacle.map {
            .timeout(causedBy: $0.code, operation: operation, path: path, detail: "the timeout expired: \($0.detail)")
        }
    }

    /// Returns why the servers rejected the most recent session, if they did so with this code.
    package func rejectionDetail(for code: ZooKeeperError.Code) -> String? {
        keeper.outages.rejectionDetail(for: code)
    }
}
