/// A timestamped event that concerns one member of the ensemble.
struct EnsembleEvent: Equatable, Sendable {
    /// The member's number, starting at 1.
    var member: Int
    var instant: ContinuousClock.Instant
    var kind: Kind

    enum Kind: Equatable, Sendable {
        /// The member was the leader and was killed.
        case leaderKilled
        /// The member is the new leader and has a quorum.
        case leaderElected
        /// The killed member is serving again.
        case memberRestarted
        /// The member is a follower and was partitioned from the others in both directions.
        case followerCutOff
        /// The member is the leader and deleted the partitioned holder's znode, which frees the lock.
        case holderNodeDeleted(Cancellation)
        /// The partitioned member can reach the others again.
        case partitionHealed
        /// An operation on the member failed.
        case memberFailed(String)
    }
}

/// A turn that ended because the holder was notified to stop.
struct Cancellation: Equatable, Sendable {
    var worker: Int
    var round: Int
    var place: Place
    var held: Duration
    /// When the holder left its critical section.
    var stopped: ContinuousClock.Instant

    /// Returns how long before `deletedAt` the holder stopped. The result is negative if it stopped too late.
    func margin(to deletedAt: ContinuousClock.Instant) -> Duration { deletedAt - stopped }
}
