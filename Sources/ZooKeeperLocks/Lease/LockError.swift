public import ZooKeeper

/// The reason why a lock was not obtained, or not kept.
///
/// ```swift
/// do {
///     let lease = try await lock.acquire(timeout: .seconds(5))
///     await lease.release()
/// } catch {
///     switch error {
///     case LockError.timedOut(_, let ahead, let holder):
///         print(ahead.map { "still \($0) ahead, held by \(holder?.description ?? "somebody")" } ?? "no answer")
///     default: throw error
///     }
/// }
/// ```
///
/// To learn only whether the lock was obtained in time, no `catch` is needed:
/// ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)`` and
/// ``DistributedLock/tryAcquire(timeout:file:line:)`` return `nil` if it was not.
///
/// - Important: The compiler of Swift 6.3 may crash (“fatal error encountered during compilation”, or a segmentation
///   fault) on a `do` whose only `catch` names one case, as in `catch LockError.timedOut { }`. A last
///   `catch { throw error }` behind it avoids that.
public indirect enum LockError: Error, Hashable, Sendable {
    /// The lock was not obtained in time. When the queue was last read, `ahead` contenders were ahead, and the first of
    /// them was `holder`. Both are `nil` if the servers did not answer at all. Nothing is left in the queue.
    case timedOut(NodePath, ahead: Int?, holder: Holder?)
    /// The calling task was cancelled before the lock was obtained. Nothing is left in the queue.
    case cancelled(NodePath)
    /// The lock was obtained, and lost before it was released. Work done under this token since then may clash with
    /// that of the next holder.
    case lost(NodePath, LossReason, token: FencingToken)
    /// The lock was already released. The caller has no right to go on.
    case released(NodePath)
    /// The call did not wait, because the wait could never end. The caller runs in a body that holds the lock, or that
    /// holds permits which the call itself or a waiter ahead of it needs.
    case wouldDeadlock(NodePath, String)
    /// The path belongs to a semaphore of `found` permits, or to no semaphore (`nil`), instead of one with `expected`
    /// permits. Nothing is left in the queue. All programs that use a semaphore have to name the same number. To change
    /// it in a rolling update, name both numbers (``DistributedSemaphore/init(_:permits:replacing:client:options:)``)
    /// until the last of the old programs is gone.
    case permitsDisagree(NodePath, expected: Int, found: Int?)
    /// The path belongs to a striped lock with the layout `found`, or to no striped lock (`nil`), instead of one with
    /// the layout `expected`. Nothing is left in the queues. All programs that use a ``StripedLock`` have to name the
    /// same number. To change it in a rolling update, name both numbers
    /// (``StripedLock/init(_:stripes:replacing:client:options:)``) until the last of the old programs is gone.
    case stripesDisagree(NodePath, expected: StripeLayout, found: StripeLayout?)
    /// No contender in the queue has this token: the one that had it is gone. `holder` has the lock instead; `nil` if
    /// the lock is free.
    case noContender(NodePath, token: FencingToken, holder: QueueEntry?)
    /// This contender cannot be asked to give up, because its library would not tell it.
    case notRevocable(NodePath, Holder)
    /// ZooKeeper refused, or could not be reached.
    case session(ZooKeeperError)
}

/// The holder of a lock, or the contender that is next to hold it.
public struct Holder: Hashable, Sendable, CustomStringConvertible {
    /// The contender's znode. If somebody created it by hand as a persistent znode, it stays until somebody deletes it.
    public var node: NodePath
    /// The contender's record, if it has one and it could be read in time.
    public var owner: Owner?
    /// Explains a timeout: the requested lock that the caller itself holds. It is not part of the holder's identity.
    var lockHeldByCaller: NodePath?

    /// Creates a holder, for tests.
    public init(node: NodePath, owner: Owner?) {
        self.node = node
        self.owner = owner
    }

    package init(_ entry: QueueEntry) { self.init(node: entry.node, owner: entry.owner) }

    public static func == (lhs: Holder, rhs: Holder) -> Bool { lhs.node == rhs.node && lhs.owner == rhs.owner }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(node)
        hasher.combine(owner)
    }

    public var description: String { ((owner.map { "\($0), " } ?? "") + node.string).plain }
}

/// The reason why a lock was lost.
public enum LossReason: Hashable, Sendable {
    /// The servers heard nothing from the session for the session timeout, and deleted the lock's znode.
    case sessionExpired
    /// The servers did not confirm the session in time. Somebody else may already hold the lock.
    case leaseExpired
    /// Somebody deleted the lock's znode.
    case nodeDeleted
    /// The lock was held for longer than ``DistributedLock/Options/maximumHold``.
    case heldTooLong
    /// The client was closed while the lock was held, or is about to close and waits only for the holder to stop.
    case clientClosed
    /// The session ended in another way, with this code.
    case sessionEnded(ZooKeeperError.Code)

    init(_ code: ZooKeeperError.Code) {
        switch code {
        case .sessionExpired: self = .sessionExpired
        case .closed: self = .clientClosed
        default: self = .sessionEnded(code)
        }
    }
}

extension LockError: CustomStringConvertible {
    public var description: String { text.plain }

    private var text: String {
        switch self {
        case .timedOut(let path, let ahead, let holder):
            "lock \(path): not obtained in time; " + (ahead.map { "\($0) ahead" } ?? "ZooKeeper did not answer")
                + (holder.map { "; held by \($0)" } ?? "")
                + (holder?.lockHeldByCaller.map { "; the calling task itself holds \($0), so it waited for itself" }
                    ?? "")
        case .cancelled(let path): "lock \(path): the wait was cancelled"
        case .lost(let path, let reason, let token): "lock \(path): lost (\(reason)) while held with token \(token)"
        case .released(let path): "lock \(path): already released"
        case .wouldDeadlock(let path, let detail): "lock \(path): \(detail)"
        case .permitsDisagree(let path, let expected, let found):
            "semaphore \(path): this program names \(expected) permits, but "
                + (found.map {
                    "the path has \($0): name the same number everywhere. While programs with \($0) still run, "
                        + "name both (`permits: \(expected), replacing: \($0)`; "
                        + "zklock run --permits \(expected) --replacing \($0)), "
                        + "then change the path (`changePermits(of:to:)`; zklock change --permits \(expected) \(path))"
                } ?? "this path is not a semaphore's: name another one, or delete it when nobody uses it")
        case .stripesDisagree(let path, let expected, let found):
            "striped lock \(path): this program names \(expected), but "
                + (found.map {
                    "the path has \($0): name the same number everywhere. While programs with \($0.count) still run, "
                        + "name both (`stripes: \(expected.count), replacing: \($0.count)`), then change the path "
                        + "(`changeStripes(of:to:)`; zklock change --stripes \(expected.count) \(path))"
                } ?? "this path is not a striped lock's: name another one, or delete it when nobody uses it")
        case .noContender(let path, let token, let holder):
            "lock \(path): no contender has token \(token); "
                + (holder.map { "it is held with token \($0.fencingToken) by \($0)" } ?? "it is free")
        case .notRevocable(let path, let holder):
            "lock \(path): \(holder) cannot be asked to give up, because its library would not tell it: "
                + "break the lock instead (`break(token:after:)`; zklock break)"
        case .session(let error): "\(error)"
        }
    }
}
