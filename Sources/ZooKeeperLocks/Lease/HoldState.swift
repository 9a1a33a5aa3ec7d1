import Logging
import ZooKeeper

/// The state of a held resource from the grant until it is released or lost, including its event listeners and the
/// timers that limit the hold.
///
/// This value is stored in the holder's own state, under the holder's mutex. Its methods return any work that must be
/// done outside that mutex; see ``HeldResource``.
struct HoldState<Event: HoldEvent>: Sendable {
    typealias Stream = AsyncStream<Event>.Continuation

    private(set) var loss: LossReason?
    /// The events that precede that of the loss, and are delivered with it.
    var lossCause: [Event] = []
    private(set) var isReleased = false
    /// Whether the holder has exceeded its maximum hold and the grace period, so that the client releases the resource.
    var isOverdue = false
    /// The steps of a loss that no thread has begun yet.
    private var pending: (stop: Bool, report: Bool) = (false, false)
    /// Whether the holder is deleting its own znodes. The deletion still ends the lease, but is not logged or counted.
    var expectsDeletion: Bool = false
    var bodyStage = BodyStage.notStarted
    /// Whether the lease has ended while a watchdog was running, so that the last watchdog releases the lock.
    var isLeftToWatchdogs: Bool { watchdogWait != nil }
    /// Resolved when the body's caller need not wait for that watchdog any longer.
    private(set) var watchdogWait: Promise<Void>?
    /// The number of `withWatchdog` closures that are running.
    var watchdogCount: Int32 = 0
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
        guard loss == nil, !isReleased, !isLeftToWatchdogs else { return nil }
        if let stickyEvent { stream.yield(stickyEvent) }
        lastKey += 1
        streams[lastKey] = stream
        return lastKey
    }

    /// Removes a stream, and returns it with the events that it must still receive.
    mutating func removeStream(_ key: Int) -> (stream: Stream, events: [Event])? {
        guard let stream = streams.removeValue(forKey: key) else { return nil }
        guard let loss else { return (stream, []) }
        return (stream, lossCause + [.lost(loss)])
    }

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
        guard let index = releaseHandlers.firstIndex(where: { $0.key == key }) else { return nil }
        return releaseHandlers.remove(at: index).handler
    }

    /// Stores `event` if it is sticky, and returns the streams to send it to. A loss is their last event.
    mutating func record(_ event: Event) -> [Stream] {
        if event.isSticky { stickyStorage.wrappedValue = event }
        return loss == nil ? Array(streams.values) : []
    }

    // MARK: End

    /// Whether ``takeStop()`` would return any streams.
    var mustEndStreams: Bool { pending.stop && !streams.isEmpty }

    private var mustReportLoss: Bool { pending.report && !(expectsDeletion && loss == .nodeDeleted) }

    /// Records the loss, and returns `false` if the hold has already ended.
    mutating func recordLoss(_ reason: LossReason) -> Bool {
        guard loss == nil, !isReleased else { return false }
        loss = reason
        pending = (stop: true, report: true)
        return true
    }

    /// Returns the step that stops the holder, to the first caller after a loss.
    mutating func takeStop() -> HolderStop? {
        guard let loss, pending.stop else { return nil }
        pending.stop = false
        return HolderStop(
            reason: loss, streamKeys: Array(streams.keys), handlers: lossHandlers.entries.compactMap { $0.value.stop })
    }

    /// Returns the step that reports the loss, to the first caller after it.
    mutating func takeReport() -> LossReport? {
        guard let loss, mustReportLoss else { return nil }
        pending.report = false
        return LossReport(
            reason: loss, handlers: lossHandlers.entries.compactMap { $0.value.notify }, hold: hold.take())
    }

    /// Returns the loss handlers, which can retain the holder, so that the caller frees them outside the mutex.
    mutating func removeLossHandlers() -> SmallDictionary<Int, LossHandler> {
        exchange(&lossHandlers, with: SmallDictionary())
    }

    /// Postpones the release, and returns the streams to finish. Returns `nil` if no watchdog needs the lock.
    mutating func leaveToWatchdogs() -> [Stream]? {
        guard watchdogCount > 0, !isReleased else { return nil }
        if watchdogWait == nil { watchdogWait = Promise() }
        // The steps of a loss finish the streams, after they have delivered its event.
        guard loss == nil else { return [] }
        defer { streams = [:] }
        return Array(streams.values)
    }

    /// The streams to finish, timers to cancel and handlers to call after a release.
    struct Release: Sendable {
        var streams: [Stream] = []
        var timers: [TimerThread.ID] = []
        var handlers: [@Sendable () -> Void] = []
        var hold: ObservedHold?
        /// Whether the release has overtaken the steps of a loss, which it must then perform.
        var hasPendingLoss: Bool = false
    }

    /// Records the release. Returns `nil` if it has already been recorded.
    mutating func release() -> Release? {
        guard !isReleased else { return nil }
        isReleased = true

        var release = Release(hasPendingLoss: pending.stop || mustReportLoss)
        // If a loss has yet to be reported, that report ends the hold in the metrics instead.
        if !mustReportLoss { release.hold = hold.take() }
        let needsCleanup = !streams.isEmpty || !timers.isEmpty || !releaseHandlers.isEmpty
        guard needsCleanup else { return release }

        // The steps of a loss finish the streams, after they have delivered its event.
        if loss == nil {
            release.streams = Array(streams.values)
            streams = [:]
        }
        release.timers = timers.map(\.id)
        release.handlers = releaseHandlers.map(\.handler)
        timers = []
        releaseHandlers = []
        return release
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
