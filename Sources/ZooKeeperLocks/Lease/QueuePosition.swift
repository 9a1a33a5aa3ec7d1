public import ZooKeeper

/// The place of a contender in the queue, when it last looked.
public struct QueuePosition: Hashable, Sendable {
    /// The contender's own znode.
    public var node: NodePath
    /// The token that the contender will hold with.
    public var fencingToken: FencingToken
    /// The number of contenders ahead; 0 for the one at the head of the queue.
    public var ahead: Int
    /// The znode that the contender waits for; `nil` if nobody is in its way.
    public var predecessor: NodePath?
}
