import Synchronization

/// Whether a worker is shutting down, and how.
final class Shutdown: Sendable {
    enum Kind: String, CaseIterable, Sendable {
        /// The worker's service group shuts down gracefully.
        case graceful
        /// The worker's service group is cancelled, as when one of its services throws.
        case cancelled
    }

    private let journal: Journal
    private let sessionTimeout: Duration
    private let state = Mutex<(hasBegun: Bool, limit: ContinuousClock.Instant?)>((false, nil))

    init(journal: Journal, sessionTimeout: Duration) {
        self.journal = journal
        self.sessionTimeout = sessionTimeout
    }

    var hasBegun: Bool { state.withLock { $0.hasBegun } }

    /// Records the shutdown. Call this before the client learns of it.
    func begin(_ kind: Kind) {
        journal.write(shutdown: kind)
        state.withLock { state in
            state.hasBegun = true
            if kind == .cancelled, state.limit == nil { state.limit = .now + sessionTimeout }
        }
    }

    /// Returns until when a holder may rely on its lock, after its lease has changed from `previous` to `current`.
    ///
    /// A shutdown does not shorten this time. Otherwise a client that closed its session too early would also withdraw
    /// its leases, and the checker would see no overlap. A cancelled client keeps its session for at most one session
    /// timeout, so nothing is promised beyond that.
    func promise(from previous: ContinuousClock.Instant, to current: ContinuousClock.Instant) -> ContinuousClock.Instant
    {
        state.withLock { state in
            state.hasBegun ? max(previous, min(current, state.limit ?? current)) : current
        }
    }
}
