import Logging
import ZooKeeper

/// A resource that is held for a period of time: a lock, a turn on a lock, or a claimed batch.
protocol HeldResource: AnyObject, Sendable {
    associatedtype Event: HoldEvent

    var path: NodePath { get }
    var client: ZooKeeperClient { get }
    /// The instant until which the session is guaranteed to be alive.
    var validUntil: ContinuousClock.Instant { get }

    func withHoldState<R: Sendable>(_ body: (inout HoldState<Event>) -> R) -> R

    /// Ends the hold before it is released, and notifies the holder.
    func endEarly(_ reason: LossReason)

    /// Marks the resource as lost, and does nothing else. Returns `false` if the hold has already ended.
    func recordLoss(_ reason: LossReason) -> Bool

    /// Stops the holder, reports the loss and arranges the cleanup, as far as a recorded loss still needs that.
    func finishLoss()

    /// Forcibly releases a resource whose holder exceeded `limit` and did not stop when it was notified.
    func forceRelease(after limit: Duration)

    /// Starts to release a resource on which no work has begun. It may be called more than once.
    func releaseUncollected()

    // All conforming types share one implementation of these members. They are requirements so that the compiler
    // specializes them for each type.
    var isReleased: Bool { get }
    func collect() -> Bool
    func addLossHandler(_ handler: LossHandler) -> Int
    func removeLossHandler(_ key: Int)
    func events() -> AsyncStream<Event>
}

extension HeldResource {
    var isReleased: Bool { withHoldState { $0.isReleased } }

    /// Calls `handler` once when the resource is released, or immediately if it already has been.
    ///
    /// - Returns: A key for ``removeReleaseHandler(_:)``, or `nil` if `handler` has already been called.
    @discardableResult
    func onRelease(_ handler: @escaping @Sendable () -> Void) -> Int? {
        let key = withHoldState { $0.addReleaseHandler(handler) }
        if key == nil { handler() }
        return key
    }

    func removeReleaseHandler(_ key: Int) {
        // Release the handler, and everything that it captures, outside the mutex.
        let handler = withHoldState { $0.removeReleaseHandler(key) }
        _ = handler
    }

    /// Returns a stream of future events, which finishes when the hold ends.
    func events() -> AsyncStream<Event> {
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self)
        guard let key = withHoldState({ $0.add(continuation) }) else {
            continuation.finish()
            return stream
        }
        continuation.onTermination = { [weak self] _ in self?.endStream(key) }
        return stream
    }

    func notify(_ event: Event) {
        for stream in withHoldState({ $0.record(event) }) { stream.yield(event) }
    }

    /// Records the release, finishes the event streams and cancels the timers.
    ///
    /// - Returns: `false` if the resource has already been released.
    func markReleased() -> Bool {
        guard let release = withHoldState({ $0.release() }) else { return false }
        if release.hasPendingLoss { finishLoss() }
        release.hold?.ended(by: nil)
        for timer in release.timers { TimerThread.shared.cancel(timer) }
        for stream in release.streams { stream.finish() }
        for handler in release.handlers { handler() }
        return true
    }

    var logContext: Logger.Metadata? { withHoldState { $0.logContext } }

    /// Stores the calling task's log context, and reports the hold to `metrics` until it ends. It may already have ended.
    func trackHold(in metrics: LockMetrics?, of client: ZooKeeperClient) {
        if let context = client.metadataProvider?.get() { withHoldState { $0.logContext = context } }
        guard let hold = metrics.map(ObservedHold.init) else { return }
        let (hasEnded, loss) = withHoldState { state -> (Bool, LossReason?) in
            guard state.loss == nil, !state.isReleased else { return (true, state.loss) }
            state.hold = hold
            return (false, nil)
        }
        if hasEnded { hold.ended(by: loss) }
    }

    // MARK: After a loss

    /// The time that a holder gets to stop if it is notified of a loss at the last moment.
    static var stopGracePeriod: Duration { .seconds(1) }

    /// Calls `remove` once the holder has had time to stop. If a body has started, its end deletes the znodes instead.
    ///
    /// Without this cleanup, an application that retains a lost lease or batch would block all other contenders for as
    /// long as its session is alive.
    func cleanUp(after reason: LossReason, _ remove: @escaping @Sendable (Self) -> Void) {
        // In this case ``forceRelease(after:)`` cleans up instead, after the holder's grace period.
        guard reason != .heldTooLong else { return }
        schedule(at: max(freezeValidity(), .now + Self.stopGracePeriod)) { holder in
            if holder.withHoldState({ $0.bodyStage }) == .notStarted { remove(holder) }
        }
    }

    /// Keeps a recovery of the session from extending a lost resource that has no body, and returns its validity.
    @discardableResult
    func freezeValidity() -> ContinuousClock.Instant {
        let current = Uptime(validUntil)
        return withHoldState { state in
            if state.bodyStage == .notStarted { state.finalValidity = state.finalValidity ?? current }
            return state.finalValidity ?? current
        }.instant
    }

    // MARK: Maximum hold

    /// Limits how long the resource is held, so that a holder that is alive but stuck cannot block others indefinitely.
    ///
    /// The holder is warned when 10% of `limit` remains, and the hold ends at the limit. After a further 10% of
    /// `limit`, anything that is still held is forcibly released. A progress report restarts the limit.
    func limitHold(to limit: Duration, from start: Uptime = .now, forcesRelease: Bool = true) {
        let limit = limit.bounded
        let end = (start + limit).instant
        @Sendable func restartsAfterProgress(_ holder: Self) -> Bool {
            guard let progress = holder.withHoldState({ $0.lastProgress }), progress > start else { return false }
            holder.limitHold(to: limit, from: progress, forcesRelease: forcesRelease)
            return true
        }
        schedule(at: end - limit / 10) { holder in
            guard !restartsAfterProgress(holder) else { return }
            holder.notify(.holdEnds(end))
            holder.schedule(at: end) { holder in
                guard !restartsAfterProgress(holder) else { return }
                holder.endEarly(.heldTooLong)
                // Start the grace period when the holder is notified, because a process that was paused has had no time
                // to stop.
                if forcesRelease { holder.schedule(at: .now + limit / 10) { $0.forceRelease(after: limit) } }
            }
        }
    }

    /// A holder that has lost its lease cannot postpone the forced release.
    func recordProgress() { withHoldState { if $0.loss == nil { $0.lastProgress = .now } } }

    private func schedule(at instant: ContinuousClock.Instant, _ body: @escaping @Sendable (Self) -> Void) {
        let timer = TimerThread.shared.schedule(at: instant) { [weak self] in
            guard let self, !isReleased else { return }
            withHoldState { $0.removeTimers(dueBy: instant) }
            body(self)
        }
        if !withHoldState({ $0.addTimer(timer, due: instant) }) { TimerThread.shared.cancel(timer) }
    }
}
