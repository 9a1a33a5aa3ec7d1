import ZooKeeper

/// What the name of a child of a lock's path says about it, unless it is that of a contender. Parsing does not allocate.
///
/// A ``PathRenewal`` does not replace a path that has any other child, so define a new kind here.
package enum ChildName: Sendable {
    /// A ``Witness``, which contains nothing and may be unreadable.
    case witness
    /// A znode that keeps an ACL in use (see `ACLAnchors`). It contains nothing and may be unreadable.
    case anchor
    /// An empty, persistent child that keeps the servers from deleting a container.
    case keeper
    case jobNode
    /// The record of ``PermitChanges``.
    case permitChanges
    /// An ephemeral child that keeps the path from being deleted while a call enters several queues; see `PathPins`.
    case pin
    /// The test lock of `zklock doctor`.
    case doctorLock
    /// A key, a stripe or an application's znode.
    case other

    static let jobRecord: String = "schedule"
    static let jobHistory: String = "schedule-history"
    package static let jobControl: String = "schedule-control"
    package static let jobNodes: [String] = [jobRecord, jobHistory, jobControl]

    /// A UUID follows this prefix.
    static let pinPrefix: String = "_p_"
    /// A process ID follows this prefix.
    package static let doctorPrefix: String = "doctor-"

    package init(_ name: String) {
        func isNumbered(after prefix: String) -> Bool {
            name.hasPrefix(prefix) && Int(name.dropFirst(prefix.count)) != nil
        }
        self =
            switch name {
            case _ where Witness.isWitness(name): .witness
            case _ where isNumbered(after: NodePath.anchorPrefix): .anchor
            case KeeperChild.name: .keeper
            case Self.jobRecord, Self.jobHistory, Self.jobControl: .jobNode
            case PermitChanges.nodeName: .permitChanges
            case _ where name.hasPrefix(Self.pinPrefix) && name.utf8.count == Self.pinPrefix.count + 36: .pin
            case _ where isNumbered(after: Self.doctorPrefix): .doctorLock
            default: .other
            }
    }

    /// Whether a search of a subtree must read the child.
    package var mayHaveContents: Bool { self != .witness && self != .anchor }
}
