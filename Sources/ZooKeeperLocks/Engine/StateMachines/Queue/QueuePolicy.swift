/// The rules of a queue: what a contender requests, which contenders ahead block it, and how it detects that they have
/// left.
///
/// All queues are first come, first served. They differ only in which contenders may hold the lock at the same time. A
/// ``QueueMachine`` is created with a policy, and ``QueueView`` applies it to a listing.
struct QueuePolicy: Hashable, Sendable {
    var claim: Claim
    /// The semaphore's total number of permits, or `nil` for a lock. The number is stored in the parent znode, and each
    /// contender checks that the stored value matches.
    var permits: Int?
    var naming = ContenderNaming.curator
    /// Whether the contender ignores reserved permits, because it requests all permits in order to resize the
    /// semaphore. See ``PermitReserve``.
    var ignoresReserve = false
    /// Whether contenders delete the queue's path when they leave it empty, as those of a keyed lock do.
    var pathIsTemporary = false
    /// The permits that the requesting task already holds, if any.
    var held: HeldPermits?

    static let exclusive = QueuePolicy(claim: .exclusive)
    static let read = QueuePolicy(claim: .read)
    static let write = QueuePolicy(claim: .write)

    /// Returns the policy for acquiring `count` of a semaphore's `total` permits.
    static func permits(_ count: Int, of total: Int) -> QueuePolicy {
        QueuePolicy(claim: .permits(count), permits: total)
    }

    /// Returns the policy for acquiring all permits of a semaphore in order to resize it.
    static func allPermits(of total: Int) -> QueuePolicy {
        QueuePolicy(claim: .permits(total), permits: total, ignoresReserve: true)
    }

    /// Returns whether this contender must wait for `ahead` to leave. For a semaphore, the sum of the permits decides
    /// instead.
    func isBlocked(by ahead: ContenderName, injectedBugs: InjectedBugs) -> Bool {
        switch claim {
        case .read: ahead.claim != .read && !(injectedBugs.letsReadersOvertakeWriters && ahead.claim == .write)
        case .exclusive, .write, .permits: true
        }
    }

    /// Returns the number of permits that a contender takes. A contender that is not a semaphore's needs exclusive
    /// access, so it takes all of them.
    func weight(_ contender: ContenderName) -> Int {
        guard let permits else { return 0 }
        if ignoresReserve, PermitReserve.isReserveNode(contender) { return 0 }
        if case .permits(let count) = contender.claim { return count }
        return permits
    }

    /// Returns the number of reserved permits in `contenders`.
    func reserve(in contenders: some Sequence<ContenderName>) -> Int {
        contenders.reduce(0) { $0 + (PermitReserve.isReserveNode($1) ? weight($1) : 0) }
    }

    /// Returns why this contender can never be granted its permits unless a contender in `ahead` stops waiting, or
    /// `nil` if the request can be satisfied.
    ///
    /// - Parameter reserve: The number of reserved permits in `ahead`.
    func unsatisfiableReason(
        _ own: ContenderName, behind ahead: some Sequence<ContenderName>, reserve: Int
    ) -> QueueView.UnsatisfiableReason? {
        guard let permits else { return nil }
        if reserve + weight(own) > permits {
            // A contender that requests all permits may be about to resize the semaphore, which frees the reserve.
            return ahead.contains { weight($0) == permits } ? nil : .reserve(reserve)
        }
        // The requesting task may already hold permits, which it keeps while it waits. If it has lost them in the
        // meantime, their znode is no longer in the queue.
        guard let held, ahead.contains(where: { $0.sequence == held.last }) else { return nil }
        let needsHeldPermits = reserve + weight(own) + held.permits > permits
        if needsHeldPermits { return .ownPermits(held.permits) }
        // A waiter ahead that needs the task's permits blocks it too. The contender with which a client renews the path
        // does not, because its wait is limited.
        let isBehindStuckWaiter = ahead.contains {
            held.last.precedes($0.sequence) && weight($0) + held.permits > permits && !$0.isRenewer
        }
        return isBehindStuckWaiter ? .ownPermits(held.permits) : nil
    }

    /// Returns whether the deletion of `predecessor` shows that its position no longer blocks this contender. If so,
    /// and no other contender blocks it, this contender can take the lock. The exception is a writer, which may have
    /// downgraded to a reader at the same position. That reader blocks every waiter except other readers.
    func isConclusive(_ predecessor: ContenderName) -> Bool {
        claim == .read || predecessor.claim != .write
    }

    /// Returns whether to create a missing path again after this many consecutive attempts. A temporary path disappears
    /// only when another contender has finished, so there is no limit for it.
    func createsPathAgain(after attempts: Int) -> Bool {
        pathIsTemporary || attempts < QueueMachine.maximumParentAttempts
    }

    /// Whether grants depend on a sum of permits. A single znode says little about that sum, so the queue is listed
    /// again whenever a watched znode changes.
    var isSemaphore: Bool { permits != nil }

    /// Whether the contender holds the lock alone, which means that the holder is the head of the queue.
    var isExclusive: Bool { claim == .exclusive || claim == .write }

    /// The initial data of the parent znode.
    var parentData: [UInt8] { permits.map(ParentData.semaphore) ?? ParentData.empty }

    func prefix(uuid: String) -> String { ContenderName.prefix(uuid: uuid, claim: claim, naming: naming) }
}

/// The permits that a task already holds while it requests more from the same semaphore.
struct HeldPermits: Hashable, Sendable {
    var permits: Int
    /// The sequence number of the last znode through which the task holds them.
    var last: SequenceNumber
}
