import ZooKeeper
import _ZooKeeperMutex

/// Keeps the paths of a multi-lock from being deleted until the contender has entered their queues.
///
/// The entry transaction fails if any one path is missing, and the clients of a keyed lock delete every path that they
/// leave empty. With many keys, some path is missing at almost any moment. A *pin* is an ephemeral child that is not a
/// contender, so it blocks no client but makes the deletion fail. Pins are set one path at a time, so the loss of one
/// path does not undo the progress on the others.
///
/// Pins briefly double the call's room in the session, so it throws `tooManyEphemeralNodes` if that is unavailable.
final class PathPins: Sendable {
    private static let maximumAttempts = 20

    private let lockQueue: LockQueue
    private let session: Session
    private let needsPlaceholders: Bool
    /// The pin of each path, or `nil` once they are being removed.
    private let pins = Locked<[NodePath: NodePath]?>([:])

    init(for lockQueue: LockQueue, in session: Session, needsPlaceholders: Bool) {
        self.needsPlaceholders = needsPlaceholders
        self.lockQueue = lockQueue
        self.session = session
    }

    private var deadline: RequestDeadline { .keepingPlace(after: lockQueue.client.configuration.requestTimeout) }

    /// Creates a pin under a path that existed a moment ago. If the path has since been deleted, this tries again.
    ///
    /// `completion` receives a failure only if the session has no room for another ephemeral znode. After any other
    /// failure, the entry transaction either succeeds without the pin or reports the cause itself.
    func pin(
        _ path: NodePath, attempt: Int = 1, hasAudited: Bool = false,
        completion: @escaping @Sendable (Result<Void, RequestFailure>) -> Void
    ) {
        let needsPin = pins.withLock { pins in
            let areBeingRemoved = pins == nil
            return !areBeingRemoved && pins?[path] == nil
        }
        guard needsPin else { return completion(.success(())) }
        let node = path.appending(unchecked: ChildName.pinPrefix + RandomUUID.next())
        let acl = lockQueue.configuration.acl
        // A further attempt means that the path was deleted, so create it again directly ahead of the pin.
        if attempt > 1, session.isKnownUsable(acl) {
            if needsPlaceholders { session.sendPlaceholder(at: path, deadline: deadline) }
            session.createContainer(path, data: ParentData.empty, acl: acl, deadline: deadline) { _ in }
        }
        session.submitCounted(.create(node, data: [], mode: .ephemeral, acl: acl), deadline: deadline) {
            [self] result in
            if case .failure(let failure) = result {
                if failure.outcomeIsUnknown { session.abandonCreate(of: node) }
                if failure.code == .tooManyEphemeralNodes {
                    // The session may be counting znodes that other clients have deleted. An audit corrects that, so
                    // try once more after it.
                    guard hasAudited else {
                        return session.auditIfDue {
                            self.pin(path, attempt: attempt, hasAudited: true, completion: completion)
                        }
                    }
                    let cause = "other clients keep deleting the paths, so each one needs a second, temporary znode; "
                    return completion(.failure(RequestFailure(failure.code, detail: cause + failure.detail)))
                }
                guard failure.code == .noNode, attempt < Self.maximumAttempts else { return completion(.success(())) }
                return pin(path, attempt: attempt + 1, completion: completion)
            }
            let isNeeded = pins.withLock { pins in
                if pins?[path] == nil { pins?[path] = node }
                return pins?[path] == node
            }
            // In the meantime, the pins may have been removed, or the path may have received another one.
            if !isNeeded { session.discard(node) }
            completion(.success(()))
        }
    }

    /// Deletes the pins, and any that are still being created.
    func removeAll() {
        guard let nodes = pins.withLock({ $0.take() }) else { return }
        for node in nodes.values { session.discard(node) }
    }
}
