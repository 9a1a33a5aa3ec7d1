/// Bugs that tests deliberately inject into ``QueueMachine``. Each flag breaks one rule that correctness depends on.
/// The simulation and the soak test enable one flag at a time and must detect the resulting violation. Production code
/// always uses ``none``.
struct InjectedBugs: Hashable, Sendable {
    /// Bug: grants the lock whenever the predecessor's znode is deleted, although the predecessor may have been a
    /// waiter that stopped waiting.
    var grantsOnAnyDeletion = false
    /// Bug: trusts watches from a previous connection, although events that occur during a disconnection are delivered
    /// in no particular order.
    var trustsWatchesOfOldConnections = false
    /// Bug: adopts any znode with the contender's UUID, although it may belong to a session that is about to end.
    var adoptsNodesOfOldSessions = false
    /// Bug: accepts a negative sequence number, although a later contender can get an earlier one.
    var trustsNegativeNumbers = false
    /// Bug: leaves the znode in the queue when the contender stops waiting.
    var skipsCleanup = false
    /// Bug: treats any event on the predecessor's znode as a deletion, although only its data may have changed.
    var grantsOnAnyEvent = false
    /// Bug: records a contender that stops waiting as the last head, although other contenders may still be ahead of
    /// it.
    var recordsWaiterAsLastHead = false
    /// Bug: retries a create request with a new UUID without checking whether the previous request succeeded.
    var changesUUIDOnRetry = false
    /// Bug: ignores the deletion of the contender's own znode.
    var ignoresOwnNode = false
    /// Bug: makes a reader wait for exclusive locks but not for writers.
    var letsReadersOvertakeWriters = false
    /// Bug: makes the first waiter of a semaphore watch only the last holder instead of all holders.
    var watchesOnlyLastHolder = false
    /// Bug: does not touch the znode after permits are granted, so the successor believes that this contender is still
    /// waiting.
    var skipsTouch = false
    /// Bug: leaves each waiter to wake the next one, however many permits are free.
    var wakesOneWaiterAtATime = false
    /// Bug: omits the touch after any write to the znode, although that write may have preceded the grant.
    var takesAnyWriteForTouch = false
    /// Bug: counts the contenders in another waiter's listing instead of their permits.
    var ignoresWeightsInSharedListing = false
    /// Bug: treats every contender that is granted the lock immediately as the head, although a reader may have other
    /// readers ahead of it.
    var assumesEveryHolderIsFirst = false
    /// Bug: treats an unreadable znode as watched, although the contender receives no events for it.
    var treatsUnreadableNodeAsWatched = false
    /// Bug: takes a listing for complete, although it has a witness without a contender.
    var ignoresWitnesses: Bool = false
    /// Bug: takes a znode that a new connection cannot find for deleted, although that server may have lost it.
    var trustsMissingNodeAfterReconnect: Bool = false
    /// Bug: counts a contender as deleted if the probe of its znode fails, although the server may only have been busy.
    var takesFailedProbeForDeletion: Bool = false

    static let none = InjectedBugs()

    #if DEBUG
    /// The bugs of the contenders that the current task creates. Only the soak test binds this.
    @TaskLocal static var ofCurrentTask = none
    #else
    static var ofCurrentTask: InjectedBugs { none }
    #endif
}
