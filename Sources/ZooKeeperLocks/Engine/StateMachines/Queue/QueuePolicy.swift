/// How a queue is served: what a contender asks for, which of those ahead are in its way, and what tells it that they
/// are gone.
///
/// All queues are first come, first served, and differ in who may hold together. A ``QueueMachine`` is created with a
/// policy, and a ``QueueView`` consults it.
struct QueuePolicy: Hashable, Sendable {
    var claim: Claim
    /// The number of permits of a semaphore; `nil` for a lock. It is stored in the parent and compared with what is
    /// found there.
    var permits: Int?
    var naming = ContenderNaming.curator
    /// Whether the contender asks for all permits in order to change their number. Permits that are set aside do not
    /// count in this case; see ``PermitReserve``.
    var passesReserve = false
    /// The permits that the asking task has already; `nil` if it has none.
    var held: HeldPermits?

    static let exclusive = QueuePolicy(claim: .exclusive)
    static let read = QueuePolicy(claim: .read)
    static let write = QueuePolicy(claim: .write)

    /// Returns the policy for `count` permits of a semaphore that has `total`.
    static func permits(_ count: Int, of total: Int) -> QueuePolicy {
        QueuePolicy(claim: .permits(count), permits: total)
    }

    /// Returns the policy for all permits of a semaphore, to change their number.
    static func whole(of total: Int) -> QueuePolicy {
        QueuePolicy(claim: .permits(total), permits: total, passesReserve: true)
    }

    /// Returns whether this contender has to wait until `ahead` is gone. For a semaphore, the sum of the permits
    /// decides instead.
    func isInTheWay(_ ahead: ContenderName, _ rules: QueueRules) -> Bool {
        switch claim {
        case .read: ahead.claim != .read && !(rules.readsPastWriters && ahead.claim == .write)
        case .exclusive, .write, .permits: true
        }
    }

    /// Returns how many permits a contender takes. One that is not a semaphore's wants to be alone, and takes them all.
    func weight(_ contender: ContenderName) -> Int {
        guard let permits else { return 0 }
        if passesReserve, PermitReserve.isPart(contender) { return 0 }
        if case .permits(let count) = contender.claim { return count }
        return permits
    }

    /// Returns how many permits are set aside by the reserve in `contenders`.
    func reserve(in contenders: some Sequence<ContenderName>) -> Int {
        contenders.reduce(0) { $0 + (PermitReserve.isPart($1) ? weight($1) : 0) }
    }

    /// Returns why this contender would not be granted its permits as long as nobody in `ahead` gives up; `nil` if it
    /// would.
    ///
    /// - Parameter reserve: How many permits are set aside in `ahead`.
    func deadEnd(
        _ own: ContenderName, behind ahead: some Sequence<ContenderName>, reserve: Int
    ) -> QueueView.DeadEnd? {
        guard let permits else { return nil }
        if reserve + weight(own) > permits {
            // Whoever wants all permits may be about to change their number, which gives the reserve back.
            return ahead.contains { weight($0) == permits } ? nil : .reserve(reserve)
        }
        // The permits may have been lost in the meantime, together with the entry.
        guard let held, ahead.contains(where: { $0.sequence == held.last }) else { return nil }
        let isStuck =
            reserve + weight(own) + held.permits > permits
            || ahead.contains { held.last.precedes($0.sequence) && weight($0) + held.permits > permits }
        return isStuck ? .ownPermits(held.permits) : nil
    }

    /// Returns whether nobody can take the place of `predecessor`. If so, it is this contender's turn when the
    /// predecessor is gone and nobody else is in the way. A writer may become a reader in its own place, ahead of those
    /// who wait, but other readers do not mind that reader.
    func isConclusive(_ predecessor: ContenderName) -> Bool {
        claim == .read || predecessor.claim != .write
    }

    /// Returns whether it is worth watching the contender ahead of `predecessor`, too. It is if those ahead hold one by
    /// one, and leave in order.
    func watchesForerunner(of predecessor: ContenderName) -> Bool {
        claim == .read || predecessor.claim == .exclusive
    }

    /// Whether sums of permits decide. A single node tells little about them, so the queue is listed again whenever a
    /// watched node changes.
    var isCounted: Bool { permits != nil }

    /// Whether nobody else can hold at the same time, so that the holder is the head of the queue.
    var excludesAll: Bool { claim == .exclusive || claim == .write }

    /// The data that the path is created with.
    var parentData: [UInt8] { permits.map(ParentData.semaphore) ?? ParentData.empty }

    func prefix(uuid: String) -> String { ContenderName.prefix(uuid: uuid, claim: claim, naming: naming) }
}

/// Permits that a task has while it asks for more of the same semaphore.
struct HeldPermits: Hashable, Sendable {
    var permits: Int
    /// The last of the entries by which it has them.
    var last: SequenceNumber
}
