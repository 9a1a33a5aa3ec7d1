import ZooKeeper
import _ZooKeeperMutex

/// Lets the contenders of a session share the quorum writes that extend its lease.
///
/// A lease that is too short for a grant is too short for every contender. If each sent its own write, the writes would
/// delay each other, and a delayed write leaves the lease too short again.
final class SharedVerifications: Sendable {
    private struct Verification: Sendable {
        var nodes: [NodePath]
        var deadline: RequestDeadline
        var owner: (any RequestOwner)?
        var handler: @Sendable (RequestResult) -> Void
    }

    private struct State {
        static let maximumMembers = 256
        static let maximumSize = 64 * 1024

        var waiting: [Verification] = []
        var isInFlight = false
        /// The most verifications in the next transaction.
        var memberLimit = maximumMembers
    }

    private let state = Locked(State())

    /// Checks that `nodes` exist, in a quorum write that is sent after this call.
    ///
    /// One such write is in flight at a time, and the calls that arrive meanwhile share the next one. `handler` receives
    /// the result that a transaction of its own would have had, unless `owner` ends before the write is sent.
    func verify(
        _ nodes: [NodePath], in session: Session, deadline: RequestDeadline, owner: (any RequestOwner)? = nil,
        handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let isFirst = state.withLock { state in
            state.waiting.append(Verification(nodes: nodes, deadline: deadline, owner: owner, handler: handler))
            defer { state.isInFlight = true }
            return !state.isInFlight
        }
        if isFirst { sendNext(in: session) }
    }

    /// Sends one transaction for as many waiting verifications as the limits allow, and for at least one. It has the
    /// latest of their deadlines. If none is waiting, it records that no write is in flight.
    private func sendNext(in session: Session) {
        var members = state.withLock { state in
            var count = 0
            var size = 0
            for member in state.waiting.prefix(state.memberLimit) {
                size += member.nodes.reduce(0) { $0 + session.ephemeralSize(of: $1) }
                if count > 0, size > State.maximumSize { break }
                count += 1
            }
            defer { state.waiting.removeFirst(count) }
            state.isInFlight = count > 0
            return Array(state.waiting.prefix(count))
        }
        guard let deadline = members.map(\.deadline).max(by: { $0.due < $1.due }) else { return }
        // The znodes of ended calls are being deleted, and each would fail one transaction.
        members.removeAll { member in
            guard member.owner?.hasEnded == true else { return false }
            member.handler(.failure(.withdrawn))
            return true
        }
        if members.isEmpty { return sendNext(in: session) }
        let checks = members.flatMap(\.nodes).map { Transaction.Operation.check($0, version: nil) }
        session.reconnectIfLeaseIsStuck()
        session.submit(.commit(checks), deadline: deadline) { [self, members] in complete(members, $0, in: session) }
    }

    /// Passes a transaction's result to its members. If the check of one znode has failed, only the member with that
    /// znode receives the failure, and the others are sent again.
    private func complete(_ members: [Verification], _ result: RequestResult, in session: Session) {
        var finished = members
        var result = result.map { _ in Reply.done }
        var others: [Verification] = []
        if case .failure(var failure) = result, failure.code.isServerResponse, var index = failure.failedOperation {
            for (position, member) in members.enumerated() {
                // `index` counts from this member's first check, as it would in a transaction of its own.
                if index < member.nodes.count {
                    others = members
                    finished = [others.remove(at: position)]
                    failure.failedOperation = index
                    result = .failure(failure)
                    break
                }
                index -= member.nodes.count
            }
        }
        state.withLock { [others] state in
            // One missing znode fails a whole transaction, so each such failure halves the size of the next one.
            let limit = others.isEmpty ? 2 * state.memberLimit : members.count / 2
            state.memberLimit = min(limit, State.maximumMembers)
            state.waiting.insert(contentsOf: others, at: 0)
        }
        for member in finished { member.handler(result) }
        sendNext(in: session)
    }
}
