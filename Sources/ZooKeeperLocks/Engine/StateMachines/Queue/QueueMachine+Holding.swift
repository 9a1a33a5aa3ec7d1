import ZooKeeper

// MARK: - Revocation requests

/// Handles requests to release the lock.
///
/// A revocation request is stored in the data of the contender's znode. The data is read whenever the watch on the
/// znode is set: initially, after each change and after each reconnect. No request is therefore missed. Each request is
/// reported only once, even if it is read several times.
extension QueueMachine {
    struct Revocation: Hashable, Sendable {
        var node: String
        var request: RevocationRequest
    }

    mutating func revocationRequested(_ node: String, _ request: RevocationRequest) {
        let received = Revocation(node: node, request: request)
        guard revocation != received else { return }
        revocation = received
        if case .held(let own, isLost: false) = phase { notifyOfRevocation(own) }
    }

    /// Notifies the holder of the revocation request, if there is one. A waiter is notified at its grant.
    mutating func notifyOfRevocation(_ own: OwnNode) {
        guard let revocation, revocation.node == own.name else { return }
        actions.append(.notifyRevocation(revocation.request))
    }
}

// MARK: - Losing the lock

/// Handles the loss of the lock, or of a position in the queue, when the session or its lease ends.
///
/// A session's lease is the period during which the session is known to be alive. During a long disconnection, the
/// lease expires before the session does, and the holder is notified at that point.
extension QueueMachine {
    mutating func leaseEnded(_ reason: LossReason) {
        guard case .held(let own, isLost: false) = phase else { return }
        transition(to: .held(own, isLost: true))
        actions.append(.lose(reason))
        // Fail a pending downgrade now, because its response may arrive late or never.
        if replacement != nil { actions.append(.notifyDowngrade(.failure(RequestFailure(.noNode)))) }
    }

    mutating func sessionEnded(_ code: ZooKeeperError.Code) {
        isConnected = false
        pendingDeletes = SmallDictionary()
        watches = Watches()
        hasListedInConnection = false
        hasWaited = false
        touch = nil
        switch phase {
        case .ended:
            return
        case .betweenSessions where code == .sessionExpired:
            // The contender is already waiting for the next session.
            return
        case .held(_, let isLost):
            if !isLost { actions.append(.lose(LossReason(code))) }
            dropReplacement(RequestFailure(code))
            finish()
        case .leaving:
            finish()
        case _ where exitReason != nil:
            finish()
        // If the contender was already queued, the session worked until an additional credential was rejected. The
        // client drops that credential in its next session, so the contender can enter again.
        case _ where code == .sessionExpired || (code == .authenticationFailed && phase.isQueued):
            transition(to: .betweenSessions)
            actions.append(.awaitSession)
        default:
            exitReason = .failed(RequestFailure(code), operation: "acquire")
            finish()
        }
    }
}
