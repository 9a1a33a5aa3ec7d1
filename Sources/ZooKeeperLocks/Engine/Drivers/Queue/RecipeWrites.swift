import ZooKeeper
import _ZooKeeperMutex

/// The operations on a recipe's own znodes that share the transactions of one contender.
///
/// If the recipe's path is missing, the contender's entry creates it with the queue and the recipe's other znodes, so
/// success shows that the contender is first and that those znodes are new. If that entry fails, the contender enters
/// like that of any other lock. The last contender that leaves without having used the znodes deletes them again.
final class RecipeWrites: Sendable {
    private enum Release { case unsent, sent, complete }

    private struct State {
        var createdStat: Stat?
        /// The contender's znode whose delete is joined by `undo`.
        var undoingNode: String?
        var release: Release = .unsent
    }

    /// The operations that an entry performs around its own, or `nil` if the recipe's path exists.
    let creation: QueueWrite.Joined?
    /// The operations that delete what `creation` has created, unless it has changed. They follow the deletion of the
    /// queue's path.
    private let undo: [Transaction.Operation]
    private let state: Locked<State> = Locked(State())

    init(creation: QueueWrite.Joined?, undo: [Transaction.Operation]) {
        self.creation = creation
        self.undo = undo
    }

    // MARK: Called by the recipe

    /// Returns the result of the last operation of `creation`, if the entry that performed it has led to this lease.
    func createdStat(for lease: Lease) -> Stat? {
        state.withLock(\.createdStat).flatMap { $0.mzxid == lease.fencingToken.rawValue ? $0 : nil }
    }

    /// Makes the holder's release delete the recipe's znodes, which an earlier contender has created and left.
    func undo(atReleaseOf lease: Lease) {
        let name = lease.node.nameString
        state.withLock { $0.undoingNode = name }
    }

    /// Makes the holder's release keep the recipe's znodes.
    func keep() { state.withLock { $0.undoingNode = nil } }

    // MARK: Called by the driver

    /// Returns the operations for an entry with this prefix. It can succeed even if its response is lost.
    func beginCreation(prefix: String) -> QueueWrite.Joined? {
        state.withLock { $0.undoingNode = prefix + QueueWrite.firstNumber }
        return creation
    }

    func recordCreation(_ stat: Stat?) { state.withLock { $0.createdStat = stat } }

    func undo(atDeleteOf name: String) -> [Transaction.Operation]? {
        state.withLock { $0.undoingNode == name } ? undo : nil
    }

    var isReleaseSent: Bool { state.withLock { $0.release != .unsent } }
    var isReleaseComplete: Bool { state.withLock { $0.release == .complete } }

    func recordReleaseSent() { state.withLock { $0.release = .sent } }
    func recordReleaseComplete() { state.withLock { $0.release = .complete } }
}
