/// Being asked to give up the lock.
///
/// The request is in the data of the own node. That is read whenever the watch on the node is set: at first, after each
/// change, and in each new connection. So no request is missed, and each one is reported only once, however often it is
/// read.
extension QueueMachine {
    struct Revocation: Hashable, Sendable {
        var node: String
        var request: RevocationRequest
    }

    mutating func asked(_ node: String, _ request: RevocationRequest) {
        let news = Revocation(node: node, request: request)
        guard revocation != news else { return }
        revocation = news
        if case .held(let own, isLost: false) = phase { tellRevocation(own) }
    }

    /// Tells the holder of the request. A contender that still waits is told when it holds the lock.
    mutating func tellRevocation(_ own: Own) {
        guard let revocation, revocation.node == own.name else { return }
        actions.append(.tellRevocation(revocation.request))
    }
}
