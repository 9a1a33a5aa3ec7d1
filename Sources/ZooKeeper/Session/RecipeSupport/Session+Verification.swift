import Locking

/// Lets the contenders of a session share the quorum writes that extend its lease.
///
/// A lease that is too short for a grant is too short for every contender. If each sent its own write, the writes would
/// delay each other, and a delayed write leaves the lease too short again.
extension Session {
    struct Verification: Sendable {
        var nodes: [NodePath]
        var deadline: ContinuousClock.Instant
        var handler: @Sendable (RequestResult) -> Void
    }

    struct Verifications {
        fileprivate static let maximumMembers = 256
        fileprivate static let maximumSize = 64 * 1024

        fileprivate var waiting: [Verification] = []
        fileprivate var isInFlight = false
        /// One missing znode fails a whole transaction, so each failure halves the size of the next one.
        fileprivate var memberLimit = maximumMembers
    }

    /// Checks that `nodes` exist, in a quorum write that is sent after this call.
    ///
    /// One such write is in flight at a time, and the calls that arrive meanwhile share the next one. `handler` receives
    /// the result that a transaction of its own would have had.
    package func verify(
        _ nodes: [NodePath], deadline: ContinuousClock.Instant, handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let isFirst = core.withLock { core in
            core.verifications.waiting.append(Verification(nodes: nodes, deadline: deadline, handler: handler))
            defer { core.verifications.isInFlight = true }
            return !core.verifications.isInFlight
        }
        if isFirst { sendNextVerification() }
    }

    private func sendNextVerification() {
        let members = core.withLock { core in
            var (count, size) = (0, 0)
            for member in core.verifications.waiting.prefix(core.verifications.memberLimit) {
                size += member.nodes.reduce(0) { $0 + ephemeralSize(of: $1) }
                if count > 0, size > Verifications.maximumSize { break }
                count += 1
            }
            defer { core.verifications.waiting.removeFirst(count) }
            core.verifications.isInFlight = count > 0
            return Array(core.verifications.waiting.prefix(count))
        }
        guard let deadline = members.map(\.deadline).max() else { return }
        let checks = members.flatMap(\.nodes).map { Transaction.Operation.check($0, version: nil) }
        submit(.commit(checks), deadline: deadline) { [self] in completeVerification(members, $0) }
    }

    private func completeVerification(_ members: [Verification], _ result: RequestResult) {
        var (finished, result) = (members, result.map { _ in Reply.done })
        var others: [Verification] = []
        if case .failure(var failure) = result, failure.code.isServerResponse, var index = failure.failedOperation {
            for (position, member) in members.enumerated() {
                guard index >= member.nodes.count else {
                    others = members
                    finished = [others.remove(at: position)]
                    failure.failedOperation = index
                    result = .failure(failure)
                    break
                }
                index -= member.nodes.count
            }
        }
        core.withLock { [others] core in
            let limit = others.isEmpty ? 2 * core.verifications.memberLimit : members.count / 2
            core.verifications.memberLimit = min(limit, Verifications.maximumMembers)
            core.verifications.waiting.insert(contentsOf: others, at: 0)
        }
        for member in finished { member.handler(result) }
        sendNextVerification()
    }
}
