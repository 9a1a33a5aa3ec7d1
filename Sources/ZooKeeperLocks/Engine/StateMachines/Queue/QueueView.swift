/// One contender's position in the queue, derived from one listing of the lock's children.
struct QueueView: Hashable, Sendable {
    /// The condition under which the contender can be granted the lock, according to the listing.
    enum GrantCondition: Hashable, Sendable {
        case now
        /// The predecessor must leave first. If `isHead` is true, that is also sufficient, because no contender is or
        /// can get ahead of the predecessor.
        case afterPredecessor(isHead: Bool)
        /// No single znode shows when the lock is free. Either all contenders ahead hold permits, and enough of them
        /// must release, or an unmatched ``Witness`` must be deleted.
        case afterEnoughReleases
    }

    /// The reason why a request for permits can never be granted unless a contender ahead stops waiting.
    enum UnsatisfiableReason: Hashable, Sendable {
        /// The given number of permits is reserved, which leaves too few for the request.
        case reserve(Int)
        /// This contender, or one ahead of it, is waiting for permits that the requesting task already holds. The task
        /// keeps those permits until this request is granted, so it would deadlock.
        case ownPermits(Int)
    }

    /// The position that is reported to a caller that does not get the lock.
    struct Ahead: Hashable, Sendable {
        var count: Int
        var head: String
        /// Whether there are contenders ahead, but the caller could have held the lock together with them.
        var isShared = false
    }

    /// The number of contenders ahead, including those of which the listing has only the witness.
    var ahead = 0
    /// The nearest contender ahead that blocks this one, if any.
    var predecessor: ContenderName?
    /// The readers directly ahead of a predecessor that is a reader too, in queue order. Readers leave in any order, so a
    /// writer watches them all, and the other properties treat them as part of the predecessor.
    var earlierReaders: [ContenderName] = []
    /// The next blocking contender ahead of the predecessor, or `nil` if there is none or watching it would not help. A
    /// predecessor that may downgrade takes this role itself, because only its own record rules that out.
    var secondPredecessor: ContenderName?
    /// The earliest last head which shows that the predecessor is the head once the second predecessor has been deleted, or
    /// `nil` if that deletion shows it by itself.
    var requiredLastHead: ContenderName?
    /// The first contender in the queue, which holds the lock or is next to hold it.
    var head: ContenderName
    /// The witness of a contender that is not listed, and counts as ahead of `head`.
    var unmatchedWitness: String?
    var grantCondition = GrantCondition.now
    var unsatisfiableReason: UnsatisfiableReason?
    /// Whether any contender may be queued behind this one, and so may believe that this one is still waiting.
    var hasFollowers = false

    /// The longest run of readers that a writer watches. Behind a longer one, it lists the queue again.
    static let maximumWatchedReaders: Int = 32

    /// Creates the view of a contender that is alone in its queue.
    init(head: ContenderName) { self.head = head }

    /// Evaluates a listing for the contender whose znode is `own`. Returns `nil` if that znode is not in `queue`,
    /// because another client has deleted it or the server omits it.
    init?(
        _ queue: QueueListing, own: ContenderName?, policy: QueuePolicy = .exclusive,
        injectedBugs: InjectedBugs = .none
    ) {
        guard let own, let ahead = queue.ahead(of: own) else { return nil }
        self.ahead = ahead.count
        head = ahead.first ?? own
        hasFollowers = queue.isOnlyFront || queue.contenders.count > ahead.count + 1
        if policy.isSemaphore {
            countPermits(of: own, ahead, in: queue, policy, injectedBugs)
        } else if !ahead.isEmpty {
            let candidates = policy.claim == .read ? queue.possibleWriters(aheadOf: own) : ahead
            findBlockers(among: candidates, policy, injectedBugs)
        }
        // No contender can be ahead of the one that created the path.
        if own.sequence.rawValue != 0, !injectedBugs.ignoresWitnesses { block(by: queue.unmatchedWitnesses) }
    }

    /// Makes the contender wait for each ``Witness`` whose own contender is missing from the listing. Those contenders
    /// count as exclusive holders, because their claims and numbers are unknown.
    private mutating func block(by witnesses: [String]) {
        guard let first = witnesses.first else { return }
        unmatchedWitness = first
        ahead += witnesses.count
        secondPredecessor = nil
        requiredLastHead = nil
        switch grantCondition {
        case .afterPredecessor: grantCondition = .afterPredecessor(isHead: false)
        case .now, .afterEnoughReleases: grantCondition = .afterEnoughReleases
        }
    }

    /// Finds the listed contenders that block a lock's contender, and whose deletions show when the lock is free.
    private mutating func findBlockers(
        among candidates: ArraySlice<ContenderName>, _ policy: QueuePolicy, _ injectedBugs: InjectedBugs
    ) {
        var blockers = candidates.reversed().lazy.filter { policy.isBlocked(by: $0, injectedBugs: injectedBugs) }
            .makeIterator()
        guard let predecessor = blockers.next() else { return }
        self.predecessor = predecessor
        var second = blockers.next()
        while predecessor.claim == .read, let reader = second, reader.claim == .read {
            guard policy.claim == .write, earlierReaders.count + 1 < Self.maximumWatchedReaders else {
                earlierReaders = []
                grantCondition = .afterPredecessor(isHead: false)
                return
            }
            earlierReaders.insert(reader, at: 0)
            second = blockers.next()
        }

        grantCondition = .afterPredecessor(isHead: second == nil && policy.isConclusive(predecessor))
        // A predecessor that was first in the listing may not have waited, and would then record nothing.
        guard let second else { return }
        let last = policy.isConclusive(predecessor) ? second : predecessor
        secondPredecessor = last
        // Without another listing, only the last head can show that a third blocking contender has left, or that a writer
        // has not downgraded.
        requiredLastHead = policy.isConclusive(last) ? blockers.next() : last
    }

    /// Counts the permits of the listed contenders that are `ahead` of a semaphore's contender.
    private mutating func countPermits(
        of own: ContenderName, _ ahead: ArraySlice<ContenderName>, in queue: QueueListing, _ policy: QueuePolicy,
        _ injectedBugs: InjectedBugs
    ) {
        predecessor = ahead.last
        guard predecessor != nil, let permits = policy.permits else { return }
        let reserve = policy.reserve(in: queue.numberedZero.filter { $0.precedes(own) })
        // If the contenders ahead request more permits than exist, the last of them is also waiting, and its grant will
        // wake this one with a write to its znode. The reserve (``PermitReserve``) is left out of this sum, because it
        // can be inserted ahead of contenders that already hold permits.
        let requested = queue.permits(ofFirst: ahead.count, policy) - reserve
        if requested + reserve + policy.weight(own) <= permits {
            grantCondition = .now
        } else if requested <= permits, !injectedBugs.watchesOnlyLastHolder {
            grantCondition = .afterEnoughReleases
        } else {
            grantCondition = .afterPredecessor(isHead: false)
        }
        unsatisfiableReason = policy.unsatisfiableReason(own, behind: ahead, reserve: reserve)
    }

    var summary: Ahead {
        Ahead(count: ahead, head: unmatchedWitness ?? head.string, isShared: ahead > 0 && grantCondition == .now)
    }
}
