import ZooKeeper
import _ZooKeeperMutex

/// Sends a session's writes as its ``GroupCommit`` decides, and passes each result to the write's handler.
final class GroupCommitDriver: Sendable {
    typealias Handler = @Sendable (Result<QueueWrite.Outcome, RequestFailure>) -> Void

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

    init(window: Int) {
        machine = Locked(GroupCommit(window: window))
    }

    /// - Parameters:
    ///   - timeout: How long to wait for the response, once the write has been passed to the session.
    ///   - owner: If it ends while the write waits for its group or is parked, the write fails and is not sent.
    func submit(
        _ write: QueueWrite, in session: Session, timeout: Duration, owner: (any RequestOwner)? = nil,
        handler: @escaping Handler
    ) {
        let member = Member(write: write, context: Caller(timeout: timeout, owner: owner, handler: handler))
        switch machine.withLock({ $0.add(member) }) {
        case .sendAlone: send(member, in: session)
        case .send(let group): send(group, in: session)
        case .wait: break
        }
    }

    /// Sends any waiting write to this queue now.
    func flush(_ path: NodePath, in session: Session) {
        if let group = machine.withLock({ $0.flush(path) }) { send(group, in: session) }
    }

    private func send(_ member: Member, in session: Session) {
        session.submit(
            member.write.request, deadline: .keepingPlace(after: member.context.timeout), owner: member.context.owner
        ) {
            [self] result in
            if let next = machine.withLock({ $0.completeRequest() }) { send(next, in: session) }
            member.context.handler(member.write.outcome(of: result))
        }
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
        let deadline = RequestDeadline.keepingPlace(after: group[0].context.timeout)
        session.submit(QueueWrite.transaction(writes), deadline: deadline, owner: GroupOwner(group)) { [self] result in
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
