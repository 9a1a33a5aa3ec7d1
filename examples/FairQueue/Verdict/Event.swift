/// A timestamped event that concerns one worker.
///
/// Events are `Codable` because a worker may run in a separate process. `ContinuousClock` counts from boot, so its
/// instants are comparable across processes on one machine.
struct Event: Codable, Equatable, Sendable {
    var worker: Int
    /// The round number, starting at 1.
    var round: Int
    var instant: ContinuousClock.Instant
    var kind: Kind

    enum Kind: Codable, Equatable, Sendable {
        case queued(Place, ahead: Int)
        /// Recorded immediately after `acquire` returned. `waited` is the duration of that call.
        case acquired(Place, waited: Duration)
        /// Recorded immediately before `release` was called.
        case released(Place, held: Duration)
        /// The lease ended before the worker released it.
        case lost(Place, held: Duration)
        /// The worker was notified to stop because its follower was partitioned. Like `lost`, this is recorded when the
        /// worker has left its critical section, which should be before the leader frees the lock.
        case cancelled(Place, held: Duration)
        /// The worker's process was killed while holding the lock, and has exited.
        case crashed(Place, held: Duration, killed: ContinuousClock.Instant)
        /// The worker stopped because of an error. This is its last event.
        case failed(String)
    }

    var place: Place? {
        switch kind {
        case .queued(let place, _), .acquired(let place, _), .released(let place, _), .lost(let place, _),
            .cancelled(let place, _), .crashed(let place, _, _):
            place
        case .failed: nil
        }
    }
}

/// A place in the queue.
struct Place: Codable, Hashable, Sendable {
    /// The full path of the contender's znode.
    var node: String
    var token: Int64
}
