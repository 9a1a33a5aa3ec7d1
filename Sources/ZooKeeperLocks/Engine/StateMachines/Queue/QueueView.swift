/// What one listing of the lock's children means for one contender.
struct QueueView: Hashable, Sendable {
    /// When it is this contender's turn, as far as the listing shows.
    enum Opening: Hashable, Sendable {
        case now
        /// Not before the predecessor is gone. `isHead` means that the turn comes at once then, because nobody is ahead
        /// of the predecessor, or can get there.
        case afterPredecessor(isHead: Bool)
        /// When enough of the contenders ahead are gone, all of which hold permits.
        case afterSome
    }

    /// Why a contender for permits would not be granted them, as long as nobody ahead gives up.
    enum DeadEnd: Hashable, Sendable {
        /// So many permits are set aside that too few are left.
        case reserve(Int)
        /// This contender, or somebody ahead, waits for permits that the asking task has, and keeps until it is granted
        /// these, too.
        case ownPermits(Int)
    }

    /// What is kept for a contender that waits in vain.
    struct Ahead: Hashable, Sendable {
        var count: Int
        var head: String
    }

    /// How many contenders are ahead.
    var ahead = 0
    /// The nearest contender ahead that is in the way; `nil` if there is none.
    var predecessor: ContenderName?
    /// The next contender in the way, ahead of the predecessor; `nil` if there is none, or if it is not worth watching.
    var forerunner: ContenderName?
    /// The first contender in the queue, which holds the lock or is next to hold it.
    var head: ContenderName
    var opening = Opening.now
    var deadEnd: DeadEnd?
    /// Whether somebody is behind, who may believe that this contender still waits.
    var hasFollowers = false
    /// Other nodes of the same attempt to enter, ahead of this one and behind it. They exist if the client created a
    /// node again because an answer was lost.
    var earlierSibling: ContenderName?
    var laterSiblings: [ContenderName] = []

    /// Evaluates a listing for the contender with the node `own`; `nil` if there is no such node in `queue`, because
    /// somebody removed it.
    ///
    /// - Parameter uuid: The identifier of a contender that may have more than one node; otherwise `nil`.
    init?(
        _ queue: QueueListing, own: ContenderName?, uuid: String?, policy: QueuePolicy = .exclusive,
        rules: QueueRules = .sound
    ) {
        guard let own, let ahead = queue.ahead(of: own, rules) else { return nil }
        self.ahead = ahead.count
        head = ahead.first ?? own
        if let uuid {
            for contender in queue.contenders(of: uuid) where contender != own {
                if ahead.contains(contender) { earlierSibling = contender } else { laterSiblings.append(contender) }
            }
        }
        hasFollowers = queue.contenders.count - 1 - ahead.count > laterSiblings.count
        for contender in ahead.reversed() where policy.isInTheWay(contender, rules) {
            guard predecessor != nil else {
                predecessor = contender
                continue
            }
            forerunner = contender
            break
        }
        guard let predecessor else { return }
        if let permits = policy.permits {
            forerunner = nil
            let reserve = policy.reserve(in: queue.numberedZero.filter { $0.precedes(own) })
            // If those ahead want more than there are, the last of them waits, too, and tells when it is granted. A
            // reserve may be put ahead of holders, and says nothing about that.
            var wanted = -reserve
            for contender in ahead {
                // In a long queue, most contenders need not be counted.
                guard wanted <= permits else { break }
                wanted += policy.weight(contender)
            }
            opening =
                wanted + reserve + policy.weight(own) <= permits
                ? .now : wanted <= permits && !rules.watchesOneHolder ? .afterSome : .afterPredecessor(isHead: false)
            deadEnd = policy.deadEnd(own, behind: ahead, reserve: reserve)
        } else {
            opening = .afterPredecessor(isHead: forerunner == nil && policy.isConclusive(predecessor))
            if !policy.watchesForerunner(of: predecessor) { forerunner = nil }
        }
    }

    var summary: Ahead { Ahead(count: ahead, head: head.string) }
}
