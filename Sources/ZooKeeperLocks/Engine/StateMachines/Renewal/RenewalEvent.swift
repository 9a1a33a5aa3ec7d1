import ZooKeeper

/// What a contender's machine learns about the ``PathRenewal`` of one of its queues.
enum RenewalEvent: Sendable {
    /// The entry was not sent, because other calls of the session have found the path exhausted.
    case required
    /// The entry was not sent, because the ``RenewalGate`` is closed. Any listing that the machine has requested is still sent.
    case gateClosed
    /// These contenders delay the renewal of an exhausted path.
    case blocked(QueueView.Ahead)
    case finished(step: Int, Result<Void, RequestFailure>)
    /// The time of ``RenewalAction/limitWait`` has passed.
    case waitExpired
}

/// What a contender's machine requests in connection with a ``PathRenewal``.
enum RenewalAction: Hashable, Sendable {
    /// Renew the path in the background, unless it was created after the transaction `czxid`.
    case start(czxid: Int64)
    /// Do the same for an exhausted path, and send `finished`. If `czxid` is `nil`, only await a renewal in progress.
    case awaitResult(czxid: Int64?, step: Int)
    /// Send `waitExpired` after the ``waitLimit``.
    case limitWait

    /// How long a call that does not wait stays behind a renewer, whose client may have crashed.
    static let waitLimit: Duration = .milliseconds(320)
}
