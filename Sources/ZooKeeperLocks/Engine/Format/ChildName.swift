import ZooKeeper

/// The names of the children that this package creates under a lock's path, other than contenders and their
/// witnesses.
///
/// A ``PathRenewal`` does not replace a path that has any other child, so define a new kind here.
package enum ChildName {
    static let jobRecord: String = "schedule"
    static let jobHistory: String = "schedule-history"
    static let jobControl: String = "schedule-control"
    static let jobNodes: [String] = [jobRecord, jobHistory, jobControl]

    /// The prefix of one of the `PathPins`, which a UUID follows.
    static let pinPrefix: String = "_p_"
    /// The prefix of the test lock of `zklock doctor`, which a process ID follows.
    package static let doctorPrefix: String = "doctor-"

    /// Returns whether the child is an anchor, which contains nothing and may be unreadable.
    package static func isAnchor(_ name: String) -> Bool {
        name.hasPrefix(NodePath.anchorPrefix) && Int(name.dropFirst(NodePath.anchorPrefix.count)) != nil
    }

    /// Returns whether the child is a ``Witness``, which contains nothing and may be unreadable.
    package static func isWitness(_ name: String) -> Bool { Witness.isWitness(name) }

    /// Returns whether the child is one of a job's znodes, a keeper or an anchor.
    package static func isLasting(_ name: String) -> Bool {
        jobNodes.contains(name) || name == KeeperChild.name || isAnchor(name)
    }

    /// Returns whether the child's creator deletes it again soon.
    static func isTemporary(_ name: String) -> Bool {
        if name.hasPrefix(pinPrefix), name.utf8.count == pinPrefix.count + 36 { return true }
        return name.hasPrefix(doctorPrefix) && Int(name.dropFirst(doctorPrefix.count)) != nil
    }
}
