/// Measures how long the queue stalled after the leader was killed. A stall is the time without progress, excluding the
/// planned hold time.
struct StallTracker: Equatable, Sendable {
    /// How long each worker holds the lock.
    let hold: Duration
    /// The longest stall, or `nil` until the queue first makes progress after the kill.
    private(set) var longest: Duration?
    private var killed: ContinuousClock.Instant?
    private var lastProgress: ContinuousClock.Instant?
    /// When the next acquisition or release is expected.
    private var due: ContinuousClock.Instant?

    init(hold: Duration) {
        self.hold = hold
    }

    mutating func leaderKilled(at instant: ContinuousClock.Instant) {
        killed = killed ?? instant
    }

    /// Records a worker's event. Events that arrive out of order are ignored.
    mutating func add(_ event: Event) {
        let next: ContinuousClock.Instant
        switch event.kind {
        case .acquired: next = event.instant + hold
        case .released, .lost, .cancelled, .crashed: next = event.instant
        case .queued, .failed: return
        }
        if let lastProgress, event.instant < lastProgress { return }
        if let killed, event.instant > killed {
            longest = max(longest ?? .zero, current(at: event.instant))
        }
        lastProgress = event.instant
        due = next
    }

    /// Returns the duration of the current stall.
    func current(at now: ContinuousClock.Instant) -> Duration {
        guard let killed else { return .zero }
        return max(.zero, now - max(killed, due ?? killed))
    }
}
