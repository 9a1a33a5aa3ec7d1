/// The front of a semaphore's queue, as a session knows it from its listings and from watches on the first contenders.
///
/// A waiter must count the permits ahead of it after every release. A listing for that has all waiters too, so passing
/// through a queue would cost traffic that is quadratic in its length. No contender can join ahead of a listed one, so
/// the session instead watches each contender once, shortly before it reaches the head.
struct QueueFront: Sendable {
    /// The most contenders that a session watches for one semaphore. A waiter that is further back lists the queue.
    static let maximumLength: Int = 512
    /// About as many contenders in a listing take the same time as one watch and its event.
    static let contendersPerWatch: Int = 16

    /// How many contenders behind a waiter can be granted permits together with it, and must therefore be known.
    private let followerCount: Int
    /// The contenders whose watches are set or requested, and that are not known to have left.
    private var watched: [(name: ContenderName, isConfirmed: Bool)] = []
    private var lastWatched: ContenderName?
    /// The latest listing, of which the contenders from `firstUnwatched` on follow `lastWatched`.
    private var listed: [ContenderName] = []
    private var firstUnwatched: Int = 0

    init(permits: Int) { followerCount = min(max(permits, 0), PermitTouch.maximumFollowers) }

    /// Replaces the contenders that are not watched yet with those of a listing that has no unmatched witnesses.
    mutating func record(_ listing: QueueListing) {
        listed = listing.contenders
        firstUnwatched = lastWatched.map(countListed(through:)) ?? 0
    }

    private func countListed(through contender: ContenderName) -> Int {
        let ahead = listed.count(before: contender)
        return listed.dropFirst(ahead).first == contender ? ahead + 1 : ahead
    }

    /// Extends the front past `own`, and returns the contenders that must be watched for that.
    ///
    /// - Returns: `nil` if the front cannot reach `own`, or a listing would be cheaper.
    mutating func extend(past own: ContenderName) -> ArraySlice<ContenderName>? {
        guard let position = position(of: own) else { return nil }
        let unwatched = listed[firstUnwatched...]
        let added = unwatched.prefix(max(position + 1 + followerCount - watched.count, 0))
        let isCheaper = added.count * Self.contendersPerWatch <= unwatched.count - added.count
        guard isCheaper, watched.count + added.count <= Self.maximumLength else { return nil }

        watched += added.map { (name: $0, isConfirmed: false) }
        firstUnwatched += added.count
        lastWatched = added.last ?? lastWatched
        return added
    }

    /// Returns how many contenders may be ahead of `own`, or `nil` if it is not known to be in the queue.
    private func position(of own: ContenderName) -> Int? {
        let index = listed.count(before: own)
        guard index >= firstUnwatched, listed.dropFirst(index).first == own else { return watchedIndex(of: own) }
        return watched.count + index - firstUnwatched
    }

    private func watchedIndex(of contender: ContenderName) -> Int? {
        watched.firstIndex { $0.name.sequence == contender.sequence && $0.name == contender }
    }

    mutating func confirmWatch(on contender: ContenderName) {
        if let index = watchedIndex(of: contender) { watched[index].isConfirmed = true }
    }

    mutating func recordDeletion(of contender: ContenderName) {
        if let index = watchedIndex(of: contender) { watched.remove(at: index) }
    }

    /// Returns the start of what a listing would show now, or `nil` unless that includes `own`.
    func listing(including own: ContenderName) -> QueueListing? {
        let confirmed = watched.prefix(while: \.isConfirmed)
        guard let index = watchedIndex(of: own), index < confirmed.count else { return nil }
        return QueueListing(front: confirmed.map(\.name))
    }
}
