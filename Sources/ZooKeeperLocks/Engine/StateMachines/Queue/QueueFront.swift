import ZooKeeper

/// What a session knows of a semaphore's queue: its latest listing, without the contenders that have left since.
///
/// A waiter must count the permits ahead of it after every release. A listing for that has all waiters too, so passing
/// through a queue would cost traffic that is quadratic in its length. No contender can join ahead of a listed one, so
/// the session instead *probes* the first contenders, with one request for each that shows whether its znode exists.
struct QueueFront: Sendable {
    /// What must be unchanged since the listing. A missing znode proves a deletion only on a server that has listed the
    /// queue, and a new reserve, which is inserted at the front, also writes to the path.
    struct Basis: Hashable, Sendable {
        private let epoch: UInt64
        private let pathModification: Int64

        /// - Parameter stat: The path's metadata in a response that the connection `epoch` has delivered.
        init(_ stat: Stat, epoch: UInt64) {
            self.epoch = epoch
            pathModification = stat.mzxid
        }
    }

    /// The requests that replace one listing.
    struct Plan: Sendable {
        var basis: Basis
        /// The last waiter that needs the result.
        var waiter: ContenderName
        /// The start of the queue, up to the last follower that can be granted permits together with the waiter.
        var contenders: [ContenderName]
        /// The contenders up to the waiter, and the session's own followers. Other followers are never granted permits
        /// by this result, and one that has left only causes fewer to be woken.
        var probed: [ContenderName]
    }

    /// The most requests that replace one listing.
    static let maximumProbes: Int = 512
    /// About as many contenders in a listing take the same time as one request.
    private static let contendersPerRequest: Int = 16
    private static let bytesPerListedContender: Int = 118

    let basis: Basis
    private let followerCount: Int
    private var contenders: [ContenderName]

    /// Returns `nil` if the listing has unmatched witnesses, which only another listing can follow.
    init?(_ listing: QueueListing, _ basis: Basis, permits: Int) {
        guard listing.unmatchedWitnesses.isEmpty else { return nil }
        self.basis = basis
        followerCount = min(max(permits, 0), PermitTouch.maximumFollowers)
        contenders = listing.contenders
    }

    func contains(_ name: ContenderName) -> Bool { contenders.dropFirst(contenders.count(before: name)).first == name }

    /// Returns whether the waiter is known, and so near the front that probes are cheaper than a listing.
    ///
    /// - Parameter watchedRecordSize: If the probes set watches, the expected size of the record that each downloads.
    func reaches(_ waiter: ContenderName, watchedRecordSize: Int? = nil) -> Bool {
        let ahead = contenders.count(before: waiter)
        guard ahead < Self.maximumProbes, contains(waiter) else { return false }
        // A watch needs another request to remove it.
        let costOfWatch = watchedRecordSize.map { Self.contendersPerRequest + $0 / Self.bytesPerListedContender } ?? 0
        // The waiter's own znode and the semaphore's path are read too.
        return (ahead + 2) * (Self.contendersPerRequest + costOfWatch) <= contenders.count
    }

    func plan(for waiter: ContenderName, isOwn: (ContenderName) -> Bool) -> Plan {
        let end = contenders.count(before: waiter) + 1
        let front = contenders.prefix(end + followerCount)
        let probed = front.prefix(end) + front.dropFirst(end).filter(isOwn)
        return Plan(basis: basis, waiter: waiter, contenders: Array(front), probed: Array(probed))
    }

    mutating func remove(_ deleted: Set<ContenderName>) {
        guard let last = deleted.max(by: { $0.precedes($1) }) else { return }
        let end = min(contenders.count(before: last) + 1, contenders.count)
        let remaining = contenders[..<end].filter { !deleted.contains($0) }
        contenders.replaceSubrange(..<end, with: remaining)
    }
}

extension QueueFront.Plan {
    /// - Parameter watch: Returns a watch for the path or for a contender up to the waiter, if that needs one.
    func requests(on path: NodePath, watch: (NodePath) -> WatchID?) -> [Request] {
        let probes = probed.map { contender -> Request in
            let node = path.appending(unchecked: contender.string)
            let reserved = waiter.precedes(contender) ? nil : watch(node)
            return reserved.map { .get(node, watch: $0) } ?? .exists(node, watch: nil)
        }
        // This response follows the others, so they all have the basis that it shows.
        return probes + [.get(path, watch: watch(path))]
    }

    /// Returns the contenders that have left, or `nil` if only a listing can show the queue.
    func deleted(in results: [RequestResult], epoch: UInt64, isWatching: Bool, injectedBugs: InjectedBugs = .none)
        -> Set<ContenderName>?
    {
        guard case .success(.data(_, let stat)) = results.last, QueueFront.Basis(stat, epoch: epoch) == basis else {
            return nil
        }
        var deleted: Set<ContenderName> = []
        for case (let contender, .failure(let failure)) in zip(probed, results) {
            switch failure.code {
            case .noNode: deleted.insert(contender)
            case _ where injectedBugs.takesFailedProbeForDeletion:
                deleted.insert(contender)
            // Only an existing znode has an ACL, but this one cannot be watched.
            case .notAuthorized where !isWatching: break
            default: return nil
            }
        }
        return deleted
    }

    func listing(without deleted: Set<ContenderName>) -> QueueListing {
        QueueListing(front: contenders.filter { !deleted.contains($0) })
    }

    /// Returns whether the result replaces a listing for `caller`. Only a real one shows whether a missing waiter's witness
    /// remains.
    func serves(_ caller: ContenderName, with listing: QueueListing) -> Bool {
        !waiter.precedes(caller) && listing.ahead(of: caller) != nil
    }
}
