import Locking
package import ZooKeeper

/// The locks that other processes hold until this process exits, such as those of an enclosing `zklock run`.
package enum HeldByEnclosingProcess {
    private static let state = Locked<[NodePath]>([])

    /// Sets the znodes of those locks, outermost first. Every later waiter lists them in ``Owner/holding``.
    package static func set(_ nodes: [NodePath]) { state.withLock { $0 = nodes } }

    static var nodes: [NodePath] { state.withLock { $0 } }
    static var isSet: Bool { state.withLock { !$0.isEmpty } }
}
