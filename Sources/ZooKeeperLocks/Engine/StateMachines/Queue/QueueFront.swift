/// What a session knows of a semaphore's queue: its latest listing, without the contenders that have left since.
///
/// A waiter must count the permits ahead of it after every release. A listing for that has all waiters too, so passing
/// through a queue would cost traffic that is quadratic in its length. No contender can join ahead of a listed one, so
/// the session instead *probes* the first contenders, with one request for each that shows whether its znode exists.
struct QueueFront: Sendable {
    /// The requests that replace one listing.
    struct Plan: Sendable {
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

    private let followerCount: Int
    private var contenders: [ContenderName]

    /// Returns `nil` if the listing has unmatched witnesses, which only another listing can follow.
    init?(_ listing: QueueListing, permits: Int) {
        guard listing.unmatchedWitnesses.isEmpty else { return nil }
        followerCount = min(max(permits, 0), PermitTouch.maximumFollowers)
        contenders = listing.contenders
    }

    /// Returns whether the waiter is known, and so near the front that probes are cheaper than a listing.
    ///
    /// - Parameter watchedRecordSize: If the probes set watches, the expected size of the record that each downloads.
    func reaches(_ waiter: ContenderName, watchedRecordSize: Int? = nil) -> Bool {
        let ahead = contenders.count(before: waiter)
        guard ahead < Self.maximumProbes, contenders.dropFirst(ahead).first == waiter else { return false }
        // A watch needs another request to remove it.
        let costOfWatch = watchedRecordSize.map { Self.contendersPerRequest + $0 / Self.bytesPerListedContender } ?? 0
        // The waiter's own znode and the semaphore's path are read too.
        return (ahead + 2) * (Self.contendersPerRequest + costOfWatch) <= contenders.count
    }

    func plan(for waiter: ContenderName, isOwn: (ContenderName) -> Bool) -> Plan {
        let end = contenders.count(before: waiter) + 1
        let front = contenders.prefix(end + followerCount)
        let probed = front.prefix(end) + front.dropFirst(end).filter(isOwn)
        return Plan(waiter: waiter, contenders: Array(front), probed: Array(probed))
    }

    mutating func remove(_ deleted: Set<ContenderName>) {
        guard let last = deleted.max(by: { $0.precedes($1) }) else { return }
        let end = min(contenders.count(before: last) + 1, contenders.count)
        let remaining = contenders[..<end].filter { !deleted.contains($0) }
        contenders.replaceSubrange(..<end, with: remaining)
    }
}
