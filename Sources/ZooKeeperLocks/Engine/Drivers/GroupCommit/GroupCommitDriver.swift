import ZooKeeper
import _ZooKeeperMutex

/// Sends a session's writes as its ``GroupCommit`` decides, and passes each result to the write's handler.
final class GroupCommitDriver: Sendable {
    typealias Handler = @Sendable (Result<QueueWrite.Outcome, RequestFailure>) -> Void
    typealias Submission = (write: QueueWrite, handler: Handler)

    private struct Caller: Sendable {
        var timeout: Duration
        var owner: (any RequestOwner)?
        var handler: Handler

        var hasEnded: Bool { owner?.hasEnded == true }
    }

    /// Withdraws a parked transaction if any of its calls ends. The other writes are then sent separately.
    private final class GroupOwner: RequestOwner {
        private let members: [Member]

        init(_ members: [Member]) { self.members = members }

        var hasEnded: Bool { members.contains { $0.context.hasEnded } }
    }

    private typealias Member = GroupCommit<Caller>.Member

    private let machine: Locked<GroupCommit<Caller>>
    private let isCounted: Bool

    /// - Parameter isCounted: Whether the session counts the writes' ephemeral znodes, which have no reservation then.
    init(window: Int, isCounted: Bool = false) {
        self.isCounted = isCounted
        machine = Locked(GroupCommit(window: window))
    }

    /// - Parameters:
    ///   - timeout: How long to wait for the response, once the write has been passed to the session.
    ///   - owner: If it ends while the write waits for its group or is parked, the write fails and is not sent.
    /// - Returns: Whether the write waits for its group.
    @discardableResult func submit(
        _ write: QueueWrite, in session: Session, timeout: Duration, owner: (any RequestOwner)? = nil,
        handler: @escaping Handler
    ) -> Bool {
        let member = Member(write: write, context: Caller(timeout: timeout, owner: owner, handler: handler))
        switch machine.withLock({ $0.add(member) }) {
        case .sendAlone:
            send(member, in: session)
            return false
        // This is the previous group, which the write did not fit into.
        case .send(let group): send(group, in: session)
        case .wait: break
        }
        return true
    }

    /// Sends writes now, in as few transactions as possible.
    func send(_ writes: [Submission], in session: Session, timeout: Duration) {
        let members = writes.map { Member(write: $0.write, context: Caller(timeout: timeout, handler: $0.handler)) }
        let groups = machine.withLock { $0.addWithoutWaiting(members) }
        // The session limits the requests in flight, and these wait behind a backlog only once.
        session.batchRequests {
            for group in groups { send(group, in: session) }
        }
    }

    /// Sends any waiting write to this queue now.
    func flush(_ path: NodePath, in session: Session) {
        if let group = machine.withLock({ $0.flush(path) }) { send(group, in: session) }
    }

    private func send(_ member: Member, in session: Session) {
        send(member.write.request, for: member.context, owner: member.context.owner, in: session) { [self] result in
            if let next = machine.withLock({ $0.completeRequest() }) { send(next, in: session) }
            member.context.handler(member.write.outcome(of: result))
        }
    }

    private func send(
        _ request: Request, for caller: Caller, owner: (any RequestOwner)?, in session: Session,
        handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let deadline = RequestDeadline.keepingPlace(after: caller.timeout)
        guard isCounted else { return session.submit(request, deadline: deadline, owner: owner, handler: handler) }
        session.submitCounted(request, deadline: deadline, owner: owner, handler: handler)
    }

    /// Sends the writes whose calls have not ended, and fails the others.
    private func send(_ group: [Member], in session: Session) {
        var live = group
        var ended = [Member]()
        live.removeAll { member in
            guard member.context.hasEnded else { return false }
            ended.append(member)
            return true
        }
        if live.count > 1 {
            sendTransaction(live, in: session)
        } else if let member = live.first {
            send(member, in: session)
        } else {
            // The machine counts this group as a request in flight, so its place passes to the next one.
            let next = machine.withLock { $0.completeRequest() }
            if let next { send(next, in: session) }
        }
        for member in ended { member.context.handler(.failure(.withdrawn)) }
    }

    private func sendTransaction(_ group: [Member], in session: Session) {
        let writes = group.map(\.write)
        send(QueueWrite.transaction(writes), for: group[0].context, owner: GroupOwner(group), in: session) {
            [self] result in
            let (resolution, next) = machine.withLock { $0.completeTransaction(writes, result) }
            if case .resendSeparately = resolution {
                for member in group { send([member], in: session) }
            }
            // Keep the server busy while the handlers run.
            if let next { send(next, in: session) }
            switch resolution {
            case .succeeded(let outcomes):
                for index in group.indices { group[index].context.handler(.success(outcomes[index])) }
            case .failed(let failure):
                for member in group { member.context.handler(.failure(failure)) }
            case .resendSeparately: break
            }
        }
    }
}
