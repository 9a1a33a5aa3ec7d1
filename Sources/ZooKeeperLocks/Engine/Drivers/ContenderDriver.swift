import ZooKeeper

/// Takes a contender through one queue, or through several at once.
///
/// Every driver is a ``MachineDriver``, but a contender does not need to know for which machine.
protocol ContenderDriver: AnyObject, Sendable {
    /// The paths of the queues.
    var paths: [NodePath] { get }

    /// Sets the contender that the driver works for.
    func serve(_ contender: Contender)

    /// Enters the queue in the client's current session, or else in the next one.
    func enterQueue()

    /// Leaves the queue, unless the lock is held.
    func giveUp(_ reason: QueueMachine.Departure)

    /// Lets callers that have given up or released go on while the clean-up is still under way.
    func endPatience()

    func release()

    /// Ends a lease that can no longer be trusted.
    func endLease(_ reason: LossReason)

    /// Reports that a znode by which the lock is held was found to be gone.
    func missed(_ node: NodePath)

    /// Downgrades the writer that holds the lock to a reader.
    func downgrade()

    /// Runs `body` when the machine has nothing left to do: at once, or later on the thread that keeps the machine
    /// busy.
    func whenAtRest(_ body: @escaping @Sendable () -> Void)

    /// Whether nothing of the contender is left in any queue.
    var isEnded: Bool { get }

    /// How many contenders were ahead when the contender last looked, and which one was the head; `nil` before that.
    var lastLook: QueueView.Ahead? { get }

    /// Whether the contender had to wait for others.
    var hasWaited: Bool { get }
}
