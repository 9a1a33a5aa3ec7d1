/// Faults for tests to build into the queue. Each flag breaks a rule that safety rests on. The simulation and the soak
/// set one at a time, and have to notice the consequences. Everybody else uses ``sound``.
struct QueueRules: Hashable, Sendable {
    /// Whether the deletion of the predecessor's node is always a grant. But the predecessor may have been a waiter
    /// that gave up.
    var grantsOnAnyDeletion = false
    /// Whether a watch that was set in one connection counts in the next. But what happened in between is reported in
    /// no particular order.
    var keepsArmsAcrossConnections = false
    /// Whether every node with the contender's identifier is its own. But the node may belong to a session that is
    /// about to end.
    var adoptsNodesOfOldSessions = false
    /// Whether names are compared as text. But numbers become negative.
    var ordersByText = false
    /// Whether a contender that gives up leaves its node in the queue.
    var forgetsCleanUp = false
    /// Whether any event of the predecessor's node is a grant. But perhaps only its data has changed.
    var grantsOnAnyEvent = false
    /// Whether a contender that gives up records itself in the parent as the last head. But others may still be ahead
    /// of it.
    var recordsWhenGivingUp = false
    /// Whether each attempt to create a node uses a new UUID. But the attempt before may have been executed.
    var usesNewUUIDOnRetry = false
    /// Whether the contender ignores what happens to its own node.
    var ignoresOwnNode = false
    /// Whether a reader waits for exclusive locks, but not for writers.
    var readsPastWriters = false
    /// Whether a contender that waits for permits watches only the last of the holders.
    var watchesOneHolder = false
    /// Whether a contender that is granted permits does not tell the one behind, which believes that it still waits.
    var forgetsPoke = false
    /// Whether a contender that is granted the lock at once counts as the head. But there may be other readers ahead of
    /// a reader.
    var takesHoldersForFirst = false
    /// Whether a node that the contender may not read counts as watched. But the contender is told nothing about it.
    var trustsSilence = false

    static let sound = QueueRules()
}
