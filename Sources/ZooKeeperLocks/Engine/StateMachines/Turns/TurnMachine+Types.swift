import ZooKeeper

/// What the machine is asked, what it answers, and what it keeps in mind.
extension TurnMachine {
    struct Turn: Hashable, Sendable {
        var node: Int
        var token: FencingToken
    }

    /// The answer to a task that asks for a turn.
    enum Answer: Hashable, Sendable {
        case taken(Turn)
        /// The task waits, and leaves with this ticket. `ahead` counts the tasks ahead in this process, including the
        /// one that holds.
        case waits(ticket: UInt64, ahead: Int)
        /// The task would have to wait, and does not want to. `ahead` counts the tasks ahead in this process, including
        /// the one that holds.
        case refused(ahead: Int)
    }

    /// The answer to a task that leaves the line.
    enum Leave: Sendable {
        /// The task has left. `ahead` counts the tasks that were ahead in this process, including the one that holds.
        case left(Waiter, ahead: Int)
        /// The task was the last one, and is to be told when the entry into the queue is withdrawn.
        case withdraws
        /// The task cannot leave: its turn has come.
        case tooLate
    }

    enum Action: Sendable {
        case grant(Waiter, Turn)
        /// Tell the holder of this turn that its lease is over. The turn itself ends later.
        case lose(Turn, LossReason)
        /// Enter the queue with a new znode.
        case enter(node: Int, onlyIfAvailable: Bool)
        /// Leave the queue, and tell this waiter when that is done.
        case withdraw(node: Int, Waiter)
        case giveBack(node: Int)
        /// Tell these waiters that the entry that all of them waited for has failed.
        case fail([Waiter], node: Int)
        /// Tell this waiter, which wanted the lock only if it was free, that somebody else wants it.
        case refuse(Waiter)
        /// Look whether somebody else is in the queue, and watch for newcomers.
        case look(node: Int)
        /// Call ``woken(at:)`` at this time.
        case wake(at: Duration)
    }

    enum Node: Hashable, Sendable {
        case none
        /// `trier` is the ticket of a task that wants the lock only if it is free.
        case entering(Int, trier: UInt64?)
        case held(Int, czxid: Int64)
    }

    /// What the machine knows of others in the queue.
    enum Others: Hashable, Sendable {
        /// Nothing. Others may have come before the process looked, so all turns count.
        case unknown
        /// The process had to wait for others, who may come again. All turns count, whatever the queue looks like.
        case expected(counted: Int)
        /// No other process is in the queue, and a watch reports newcomers. Turns are not counted.
        case none
        /// Somebody else is there. `counted` is the number of turns that have counted.
        case some(counted: Int)
    }
}
