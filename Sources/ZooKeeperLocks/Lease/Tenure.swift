import ZooKeeper

/// The time for which something is held, from the grant until it is released or lost: its state, who is told of its
/// events, and the timers that limit it.
///
/// This is a value in the holder's own state. Its methods return whatever must not be done under the holder's lock; see
/// ``Tenured``.
struct Tenure<Event: TenureEvent>: Sendable {
    typealias LossHandler = @Sendable (LossReason) -> Void
    typealias Stream = AsyncStream<Event>.Continuation

    private(set) var loss: LossReason?
    private(set) var isReleased = false
    var bodyStage = BodyStage.notBegun
    /// The latest event that is repeated to listeners that come later.
    private(set) var lastingEvent: Event?
    private var streams: [Int: Stream] = [:]
    private var lossHandlers: [Int: LossHandler] = [:]
    private var releaseHandlers: [@Sendable () -> Void] = []
    private var lastKey = 0
    private var timers: [TimerThread.ID] = []
    /// Set while somebody holds, until the loss or the release, whichever comes first.
    var hold: ObservedHold?

    /// - Parameter lastingEvent: An event from before the grant.
    init(lastingEvent: Event? = nil) { self.lastingEvent = lastingEvent }

    // MARK: Listeners

    /// Adds a stream of events, and returns its key. Returns `nil` if the tenure is over; the caller then finishes the
    /// stream.
    mutating func add(_ stream: Stream) -> Int? {
        if let loss { stream.yield(.lost(loss)) }
        guard loss == nil, !isReleased else { return nil }
        if let lastingEvent { stream.yield(lastingEvent) }
        lastKey += 1
        streams[lastKey] = stream
        return lastKey
    }

    mutating func removeStream(_ key: Int) -> Stream? { streams.removeValue(forKey: key) }

    /// Adds a handler for the loss. If the tenure was already lost, the caller has to call the handler itself.
    mutating func add(_ handler: @escaping LossHandler) -> (key: Int, loss: LossReason?) {
        lastKey += 1
        if loss == nil { lossHandlers[lastKey] = handler }
        return (lastKey, loss)
    }

    mutating func removeLossHandler(_ key: Int) -> LossHandler? { lossHandlers.removeValue(forKey: key) }

    /// Adds a handler for the release. Returns `false` if the release has already happened.
    mutating func addReleaseHandler(_ handler: @escaping @Sendable () -> Void) -> Bool {
        if !isReleased { releaseHandlers.append(handler) }
        return !isReleased
    }

    /// Returns the streams that `event` has to be sent to.
    mutating func note(_ event: Event) -> [Stream] {
        if event.isLasting { lastingEvent = event }
        return Array(streams.values)
    }

    // MARK: End

    /// The streams and handlers that have to be told of a loss.
    struct Loss: Sendable {
        let reason: LossReason
        fileprivate let streams: [Stream]
        fileprivate let handlers: [LossHandler]
        fileprivate let hold: ObservedHold?

        func tell() {
            hold?.ended(isLost: true)
            // The streams come before the handlers, since one of these cancels the body, which may be waiting for this
            // event.
            for stream in streams {
                stream.yield(.lost(reason))
                stream.finish()
            }
            for handler in handlers { handler(reason) }
        }
    }

    /// Records the loss, and returns whom to tell. Returns `nil` if the tenure was already over.
    mutating func recordLoss(_ reason: LossReason) -> Loss? {
        guard loss == nil, !isReleased else { return nil }
        loss = reason
        defer { (streams, lossHandlers, hold) = ([:], [:], nil) }
        return Loss(reason: reason, streams: Array(streams.values), handlers: Array(lossHandlers.values), hold: hold)
    }

    /// What has to be finished, cancelled or called after a release.
    struct Release: Sendable {
        var streams: [Stream] = []
        var timers: [TimerThread.ID] = []
        var handlers: [@Sendable () -> Void] = []
        var hold: ObservedHold?
    }

    /// Records the release. Returns `nil` if it was recorded before.
    mutating func release() -> Release? {
        guard !isReleased else { return nil }
        isReleased = true
        defer { hold = nil }
        guard !streams.isEmpty || !timers.isEmpty || !releaseHandlers.isEmpty else { return Release(hold: hold) }
        defer { (streams, timers, releaseHandlers) = ([:], [], []) }
        return Release(streams: Array(streams.values), timers: timers, handlers: releaseHandlers, hold: hold)
    }

    /// Keeps a timer until the release. Returns `false` if the release has already happened.
    mutating func keep(_ timer: TimerThread.ID) -> Bool {
        if !isReleased { timers.append(timer) }
        return !isReleased
    }
}

/// How far the work under a lease has come, including that of everything that has joined the lease. The work may end
/// long before the lease does, since the caller's actor may be busy and the release late.
enum BodyStage: Sendable {
    case notBegun, running, over
}

/// An event in a ``Tenure``.
protocol TenureEvent: Sendable {
    static func lost(_ reason: LossReason) -> Self
    static func holdEnds(_ end: ContinuousClock.Instant) -> Self
    /// Whether the event is repeated to listeners that come later.
    var isLasting: Bool { get }
}

extension LeaseEvent: TenureEvent {
    var isLasting: Bool { if case .revocationRequested = self { true } else { false } }
}

extension ClaimEvent: TenureEvent {
    var isLasting: Bool { false }
}
