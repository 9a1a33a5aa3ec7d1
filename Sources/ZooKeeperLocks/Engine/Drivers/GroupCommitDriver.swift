import ZooKeeper
import _ZooKeeperMutex

/// Sends a session's writes as its ``GroupCommit`` decides, and passes each result to the write's handler.
final class GroupCommitDriver: Sendable {
    typealias Handler = @Sendable (Result<QueueWrite.Outcome, RequestFailure>) -> Void

    private struct Caller: Sendable {
        var timeout: Duration
        var handler: Handler
    }

    private typealias Member = GroupCommit<Caller>.Member

    private let machine: Locked<GroupCommit<Caller>>

    init(window: Int) {
        machine = Locked(GroupCommit(window: window))
    }

    /// - Parameter timeout: How long to wait for the response, once the write has been sent.
    func submit(_ write: QueueWrite, in session: Session, timeout: Duration, handler: @escaping Handler) {
        let member = Member(write: write, context: Caller(timeout: timeout, handler: handler))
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
        session.submit(member.write.request, deadline: .now + member.context.timeout) { [self] result in
            if let next = machine.withLock({ $0.completeRequest() }) { send(next, in: session) }
            member.context.handler(member.write.outcome(of: result))
        }
    }

    private func send(_ group: [Member], in session: Session) {
        guard group.count > 1, let latest = group.last else {
            for member in group { send(member, in: session) }
            return
        }
        let writes = group.map(\.write)
        session.submit(QueueWrite.transaction(writes), deadline: .now + latest.context.timeout) { [self] result in
            let (resolution, next) = machine.withLock { $0.completeTransaction(writes, result) }
            if case .resendSeparately = resolution {
                for member in group { send(member, in: session) }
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
