import Synchronization
package import ZooKeeper
import _ZooKeeperMutex

/// The locks that other processes hold until this process exits, such as those of an enclosing `zklock run`.
package enum HeldByEnclosingProcess {
    private static let state = Locked<[NodePath]>([])
    /// Lets every acquire skip the process-wide lock in the usual case, in which there are no such locks.
    private static let hasNodes = Atomic(false)

    /// Sets the znodes of those locks, outermost first. Every later waiter lists them in ``Owner/holding``.
    package static func set(_ nodes: [NodePath]) {
        state.withLock { $0 = nodes }
        hasNodes.store(!nodes.isEmpty, ordering: .releasing)
    }

    static var nodes: [NodePath] { isSet ? state.withLock { $0 } : [] }
    static var isSet: Bool { hasNodes.load(ordering: .acquiring) }
}
