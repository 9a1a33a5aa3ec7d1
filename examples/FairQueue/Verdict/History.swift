/// The events of a run, in the order in which they were received.
struct History: Sendable {
    private(set) var events: [Event] = []
    private(set) var ensembleEvents: [EnsembleEvent] = []
    private var knownNodes: Set<String> = []
    private var openCrash: ContinuousClock.Instant?

    /// An event together with information derived from earlier events.
    struct Entry: Equatable, Sendable {
        var event: Event
        /// The time since the kill, if this is the first acquisition after a crash.
        var recovery: Duration?
    }

    /// - Returns: `nil` for a repeated `queued` event. The lock reports its position every time it reads the queue.
    mutating func add(_ event: Event) -> Entry? {
        var recovery: Duration?
        switch event.kind {
        case .queued(let place, _):
            guard knownNodes.insert(place.node).inserted else { return nil }
        case .crashed(_, _, let killed):
            openCrash = killed
        case .acquired:
            if let killed = openCrash, event.instant > killed {
                recovery = event.instant - killed
                openCrash = nil
            }
        case .released, .lost, .cancelled, .failed:
            break
        }
        events.append(event)
        return Entry(event: event, recovery: recovery)
    }

    mutating func add(_ event: EnsembleEvent) {
        ensembleEvents.append(event)
    }

    /// Returns the events before `end`. After an interruption, workers leave the queue in arbitrary order.
    func events(before end: ContinuousClock.Instant?) -> [Event] {
        guard let end else { return events }
        return events.filter { $0.instant < end }
    }

    /// Returns the ensemble events before `end`.
    func ensembleEvents(before end: ContinuousClock.Instant?) -> [EnsembleEvent] {
        guard let end else { return ensembleEvents }
        return ensembleEvents.filter { $0.instant < end }
    }
}
