import ZooKeeper

/// Moves a contender through one queue, or through several queues at the same time.
///
/// Every driver is a ``MachineDriver``. This protocol hides the type of the machine from the contender.
protocol ContenderDriver: AnyObject, Sendable {
    /// The paths of the queues.
    var paths: [NodePath] { get }

    /// Sets the contender that the driver works for.
    func attach(_ contender: Contender)

    /// Enters the queue in a session that has admitted the contender. A contender that does not wait may exit instead.
    func enterQueueUnlessBusy(in session: Session)

    /// Leaves the queue, unless the lock is held.
    func abandonWait(_ reason: QueueMachine.ExitReason)

    /// Resumes callers that have stopped waiting or released the lock, although the cleanup is still in progress.
    func cleanupTimedOut()

    /// Deletes the contender's znodes. Callers wait for that for at most ``Contender/cleanupTimeout``.
    func release()

    /// Ends a lease that can no longer be trusted.
    func endLease(_ reason: LossReason)

    /// Reports that one of the znodes with which the lock is held no longer exists.
    func reportMissingNode(_ node: NodePath)

    /// Downgrades the writer that holds the lock to a reader.
    func downgrade()

    /// Runs `body` when the machine is idle. If it is busy, `body` runs later on the thread that is processing its
    /// events.
    func whenIdle(_ body: @escaping @Sendable () -> Void)

    /// Whether the contender has left every queue.
    var isEnded: Bool { get }

    /// The number of contenders ahead and the head of the queue, as of the latest listing; `nil` before the first one.
    var lastKnownPosition: QueueView.Ahead? { get }

    /// The number of contenders ahead in the longest of the queues, as of the latest listings.
    var contendersAhead: Int { get }

    /// Whether the contender expects the next grant. Its latest listing can be much older than this.
    var isNextInLine: Bool { get }

    /// Whether the contender had to wait for other contenders.
    var hasWaited: Bool { get }
}

extension ContenderDriver {
    /// Returns whether other contenders have kept this one from the lock, at `position` or earlier.
    func wasBlocked(at position: QueueView.Ahead?) -> Bool {
        hasWaited || position.map { $0.count > 0 && !$0.isShared } == true
    }
}
