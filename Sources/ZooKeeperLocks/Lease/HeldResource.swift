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
}
