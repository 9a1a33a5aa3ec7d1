extension ZooKeeperError.Code {
    /// Whether the server was temporarily unable to execute the request: it was overloaded, it was in read-only mode,
    /// or the session had moved to another server. The same request may succeed after a pause.
    package var isBusy: Bool {
        switch self {
        case .throttled, .sessionMoved, .notReadOnly: true
        default: false
        }
    }

    /// Whether the error is temporary, so that the request is worth retrying in the same session.
    package var isTransient: Bool { isBusy || self == .connectionLost || self == .requestTimedOut }
}

extension ZooKeeperError {
    /// Sleeps for 100 ms before a retry if the server was busy. Returns early if the task is cancelled.
    ///
    /// No delay is needed after a lost connection, because the next request waits for the client to reconnect.
    package func pauseIfBusy() async {
        if code.isBusy { try? await Task.sleep(for: .milliseconds(100)) }
    }
}
