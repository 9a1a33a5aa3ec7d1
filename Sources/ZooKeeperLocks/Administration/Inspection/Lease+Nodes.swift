package import ZooKeeper

extension Lease {
    /// The lease's znodes, one for each of its locks, starting with ``node``.
    package var nodes: [NodePath] { contender.nodes }
}
