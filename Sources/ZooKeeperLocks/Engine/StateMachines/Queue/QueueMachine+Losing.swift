import ZooKeeper

/// Losing the lock, or a place in the queue, by the end of the session or of its lease.
///
/// A session's lease is the time for which the session is known to exist. If the connection is lost for long, the lease
/// ends before the session does, and the holder is told then.
extension QueueMachine {
    mutating func leaseEnded(_ reason: LossReason) {
        guard case .held(let own, isLost: false) = phase else { return }
        become(.held(own, isLost: true))
        actions.append(.lose(reason))
        // The answer to the downgrade may take long, or never come.
        if replacement != nil { actions.append(.tellDowngrade(.failure(RequestFailure(.noNode)))) }
    }

    mutating func sessionEnded(_ code: ZooKeeperError.Code) {
        isConnected = false
        strays = [:]
        watches = Watches()
        hasWaited = false
        poke = nil
        switch phase {
        case .ended:
            return
        case .betweenSessions where code == .sessionExpired:
            return
        case .held(_, let isLost):
            if !isLost { actions.append(.lose(LossReason(code))) }
            dropReplacement(RequestFailure(code))
            finish()
        case _ where departure != nil:
            finish()
        // A session that had a place was good until somebody presented a further credential, and the client goes on
        // without that one.
        case _ where code == .sessionExpired || code == .authenticationFailed && phase.hasPlace:
            become(.betweenSessions)
            actions.append(.awaitSession)
        default:
            departure = .failed(RequestFailure(code), operation: "acquire")
            finish()
        }
    }
}
