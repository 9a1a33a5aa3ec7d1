public import ZooKeeper

/// The position of a contender in the queue, as of the last time it read the queue.
public struct QueuePosition: Hashable, Sendable {
    /// The contender's own znode.
    public var node: NodePath
    /// The fencing token that the contender will have when it holds the lock.
    public var fencingToken: FencingToken
    /// The number of contenders ahead; 0 for the one at the head of the queue.
    public var ahead: Int
    /// The znode that the contender is waiting for, or `nil` if no other contender blocks it.
    public var predecessor: NodePath?
}
