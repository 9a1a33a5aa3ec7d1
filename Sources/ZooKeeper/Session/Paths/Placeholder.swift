/// Keeps a new znode visible on servers that replay their log incorrectly; see `Tests/Checks/SnapshotReplay`.
///
/// If a path is deleted and recreated during a snapshot, the replay empties its list of children. It then skips the
/// creation of each child that the snapshot already has, so that child is in no listing. A transaction avoids this by first
/// creating and deleting a *placeholder* with the child's name. The replayed delete removes the snapshot's copy.
///
/// That needs the name in advance, so a sequential znode has a witness instead.
package enum Placeholder {
    /// Returns the operations that protect a znode which the same transaction creates next.
    package static func operations(at path: NodePath) -> [Transaction.Operation] {
        [.create(path, data: [], mode: .persistent, acl: .sharedOpen), .delete(path, version: nil)]
    }
}

extension Session {
    /// Protects a znode that the next request creates. A container needs this, because no transaction can create one.
    ///
    /// Use it only for a recipe's own znodes. The replayed delete would unlink the znodes that an application has below
    /// a new container. If the znode exists or a permission is missing, the request fails without any effect.
    package func sendPlaceholder(at path: NodePath, deadline: RequestDeadline, owner: (any RequestOwner)? = nil) {
        submit(.commit(Placeholder.operations(at: path)), deadline: deadline, owner: owner) { _ in }
    }
}

extension Transaction {
    /// Adds the operations of a ``Placeholder``.
    package mutating func addPlaceholder(at path: NodePath) {
        create(path)
        delete(path)
    }
}
