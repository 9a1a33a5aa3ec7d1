/// The rules that the turns within a process rest on. Only ``sound`` is ever used. The simulation breaks one rule at a
/// time, and has to notice the consequences.
struct TurnRules: Hashable, Sendable {
    /// Whether the process goes on for as long as its own tasks want the lock. But others wait.
    var ignoresBound = false
    /// Whether turns are granted after the znode was lost. But somebody else may hold the lock by now.
    var grantsAfterLoss = false
    /// Whether nobody queues again for the tasks that still wait when the znode is given back.
    var forgetsWaiters = false
    /// Whether all turns with one znode have the same token. But a former turn must be refused, too.
    var keepsTurn = false
    /// Whether the entry into the queue stays when the last waiting task leaves.
    var forgetsEntry = false
    /// Whether a znode that nobody here uses is kept even if somebody else comes.
    var lingersOn = false

    static let sound = TurnRules()
}
