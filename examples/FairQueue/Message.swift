/// A message from the running demonstration to the ``RunObserver``.
enum Message: Sendable {
    case stage(Stage)
    case event(Event)
    case ensemble(EnsembleEvent)
    /// A timer tick, which updates the elapsed times on the screen.
    case tick

    enum Stage: Equatable, Sendable {
        /// The given number of temporary servers are starting.
        case startingServers(Int)
        case connecting
        /// The workers are starting.
        case running(Start)
    }

    struct Start: Equatable, Sendable {
        var instant: ContinuousClock.Instant
        /// The maximum time allowed between a crash and the next acquisition.
        var recoveryBound: Duration
    }
}
