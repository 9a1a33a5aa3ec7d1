import Logging
import ZooKeeper

/// The state of a held resource from the grant until it is released or lost, including its event listeners and the
/// timers that limit the hold.
///
/// This value is stored in the holder's own state, under the holder's mutex. Its methods return any work that must be
/// done outside that mutex; see ``HeldResource``.
struct HoldState<Event: HoldEvent>: Sendable {
    // Swift allocates a reabstraction thunk for a bare closure that is stored in a generic container.
    struct LossHandler: Sendable { let notify: @Sendable (LossReason) -> Void }

    typealias Stream = AsyncStream<Event>.Continuation

    private(set) var loss: LossReason?
    private(set) var isReleased = false
    var bodyStage = BodyStage.notStarted
    var collection = GrantCollection.collected
    /// Set if the resource was lost without a body, and so is deleted even if the session recovers.
    var finalValidity: Uptime?
    /// When the call last sent a request under this grant.
    var lastRequest: Uptime?
    /// When the holder last reported progress.
    var lastProgress: Uptime?
    /// The latest sticky event, which is replayed to listeners that are added later.
    var stickyEvent: Event? { stickyStorage.wrappedValue }
    private var stickyStorage = Boxed<Event>.absent
    private var streams: [Int: Stream] = [:]
    private var lossHandlers = SmallDictionary<Int, LossHandler>()
    private var releaseHandlers: [(key: Int, handler: @Sendable () -> Void)] = []
    private var lastKey = 0
    private var timers: [(id: TimerThread.ID, due: ContinuousClock.Instant)] = []
    /// Set while the resource is held, until it is lost or released.
    var hold: ObservedHold?
    /// What the logger's metadata provider returned in the acquiring task, for messages from other threads.
    var logContext: Logger.Metadata?

    init() {}

    /// - Parameter stickyEvent: A sticky event that occurred before the grant.
    init(stickyEvent: Event?) { stickyStorage.wrappedValue = stickyEvent }

    // MARK: Listeners

    /// Adds an event stream and returns its key. Returns `nil` if the hold has ended, in which case the caller must
    /// finish the stream.
    mutating func add(_ stream: Stream) -> Int? {
        if let loss { stream.yield(.lost(loss)) }
        guard loss == nil, !isReleased else { return nil }
        if let stickyEvent { stream.yield(stickyEvent) }
        lastKey += 1
        streams[lastKey] = stream
        return lastKey
    }

    mutating func removeStream(_ key: Int) -> Stream? { streams.removeValue(forKey: key) }

    /// Adds a loss handler. If the resource is already lost, the caller must call the handler itself.
    mutating func add(_ handler: LossHandler) -> (key: Int, loss: LossReason?) {
        lastKey += 1
        if loss == nil { lossHandlers[lastKey] = handler }
        return (lastKey, loss)
    }

    mutating func removeLossHandler(_ key: Int) -> LossHandler? { lossHandlers.removeValue(forKey: key) }

    /// Adds a handler for the release and returns its key. Returns `nil` if the release has already happened.
    mutating func addReleaseHandler(_ handler: @escaping @Sendable () -> Void) -> Int? {
        guard !isReleased else { return nil }
        lastKey += 1
        releaseHandlers.append((lastKey, handler))
        return lastKey
    }

    mutating func removeReleaseHandler(_ key: Int) -> (@Sendable () -> Void)? {
        releaseHandlers.firstIndex { $0.key == key }.map { releaseHandlers.remove(at: $0).handler }
    }

    /// Stores `event` if it is sticky, and returns the streams to send it to.
    mutating func record(_ event: Event) -> [Stream] {
        if event.isSticky { stickyStorage.wrappedValue = event }
        return Array(streams.values)
    }

    // MARK: End

    /// The streams and handlers to notify of a loss.
    struct Loss: Sendable {
        let reason: LossReason
        fileprivate let streams: [Stream]
        fileprivate let handlers: [LossHandler]
        fileprivate let hold: ObservedHold?

        func notify() {
            hold?.ended(by: reason)
            // Notify the streams first, because one of the handlers cancels the body, which may be waiting for this
            // event.
            for stream in streams {
                stream.yield(.lost(reason))
                stream.finish()
            }
            for handler in handlers { handler.notify(reason) }
        }
    }

    /// Records the loss and returns the listeners to notify, or `nil` if the hold has already ended.
    mutating func recordLoss(_ reason: LossReason) -> Loss? {
        guard loss == nil, !isReleased else { return nil }
        loss = reason
        defer { (streams, lossHandlers, hold) = ([:], SmallDictionary(), nil) }
        return Loss(
            reason: reason, streams: Array(streams.values), handlers: lossHandlers.entries.map(\.value), hold: hold)
    }

    /// The streams to finish, timers to cancel and handlers to call after a release.
    struct Release: Sendable {
        var streams: [Stream] = []
        var timers: [TimerThread.ID] = []
        var handlers: [@Sendable () -> Void] = []
        var hold: ObservedHold?
    }

    /// Records the release. Returns `nil` if it has already been recorded.
    mutating func release() -> Release? {
        guard !isReleased else { return nil }
        isReleased = true
        defer { hold = nil }
        guard !streams.isEmpty || !timers.isEmpty || !releaseHandlers.isEmpty else { return Release(hold: hold) }
        defer { (streams, timers, releaseHandlers) = ([:], [], []) }
        return Release(
            streams: Array(streams.values), timers: timers.map(\.id), handlers: releaseHandlers.map(\.handler),
            hold: hold)
    }

    /// Stores a timer so that the release cancels it. Returns `false` if the release has already happened.
    mutating func addTimer(_ timer: TimerThread.ID, due: ContinuousClock.Instant) -> Bool {
        if !isReleased { timers.append((timer, due)) }
        return !isReleased
    }

    /// Forgets the timers that have fired, because progress reports can schedule further ones indefinitely.
    mutating func removeTimers(dueBy instant: ContinuousClock.Instant) { timers.removeAll { $0.due <= instant } }
}

/// The progress of the work under a lease, including all nested scopes that joined it. The work can end long before the
/// lease does, because a busy actor can delay the caller's release.
enum BodyStage: Sendable {
    case notStarted, running, ended
}

/// An event that a ``HoldState`` delivers to its listeners.
protocol HoldEvent: Sendable {
    static func lost(_ reason: LossReason) -> Self
    static func holdEnds(_ end: ContinuousClock.Instant) -> Self
    /// Whether the event is replayed to listeners that are added later.
    var isSticky: Bool { get }
}

extension LeaseEvent: HoldEvent {
    var isSticky: Bool { if case .revocationRequested = self { true } else { false } }
}

extension ClaimEvent: HoldEvent {
    var isSticky: Bool { false }
}
