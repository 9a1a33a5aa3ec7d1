extension ZooKeeperClient {
    /// How long the client has been disconnected, or has had requests pending without any response.
    package var silence: Duration { keeper.silenceClock.length(at: .now) }

    /// Whether the client is connected to a server that responds.
    package var isServerResponding: Bool { !hasOutage(during: nil) }

    /// Whether an outage explains the client's backlog, even if the servers have just started to respond again.
    package var hasRecentOutage: Bool { state != .connected || keeper.silenceClock.showsRecentOutage(at: .now) }

    /// Returns whether there is an outage now, or one explains why `wait` has timed out.
    package func hasOutage(during wait: (length: Duration, end: Uptime)?) -> Bool {
        state != .connected || keeper.silenceClock.showsOutage(during: wait, at: .now)
    }

    /// Returns the description of a timeout, followed by the reasons why the servers are unavailable, if any are known.
    package func explaining(_ timeout: String) -> String { keeper.outages.explaining(timeout) }

    /// Returns the error for a call that has timed out because the servers rejected its requests temporarily or the
    /// process could not open a session. Returns `nil` if neither is the case.
    package func timeoutError(operation: String, path: NodePath?) -> ZooKeeperError? {
        guard let obstacle = keeper.outages.obstacle else { return nil }
        return .timeout(
            causedBy: obstacle.code, operation: operation, path: path, detail: "the timeout expired: \(obstacle.detail)"
        )
    }

    /// Returns why the servers rejected the most recent session, if they did so with this code.
    package func rejectionDetail(for code: ZooKeeperError.Code) -> String? {
        keeper.outages.rejectionDetail(for: code)
    }
}
