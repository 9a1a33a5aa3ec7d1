/// Bugs that tests deliberately inject into ``TurnMachine``. The simulation enables one at a time and must detect the
/// resulting violation. Production code always uses ``none``.
struct InjectedTurnBugs: Hashable, Sendable {
    /// Bug: keeps granting turns for as long as local tasks request them, although other processes are waiting.
    var ignoresMaxConsecutive = false
    /// Bug: grants turns after the znode was lost, although another process may hold the lock by then.
    var grantsAfterLoss = false
    /// Bug: does not enter the queue again for the tasks that are still waiting when the znode is released.
    var strandsWaiters = false
    /// Bug: gives all turns on one znode the same fencing token, so a stale turn cannot be rejected.
    var reusesFencingToken = false
    /// Bug: leaves the znode in the queue when the last waiting task leaves.
    var leaksQueueEntry = false
    /// Bug: keeps an idle znode even when another process joins the queue.
    var lingersDespiteContenders = false

    static let none = InjectedTurnBugs()
}
