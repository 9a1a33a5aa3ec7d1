import ZooKeeper

/// Something that is held for a time: a lock, a turn with it, or a batch of claims.
protocol Tenured: AnyObject, Sendable {
    associatedtype Event: TenureEvent

    func withTenure<R: Sendable>(_ body: (inout Tenure<Event>) -> R) -> R

    /// Ends the tenure before its release: gives up what it stands on, and calls ``tellLoss(_:)``.
    func endEarly(_ reason: LossReason)

    /// Gives to others what was held for longer than `limit` by a holder that was told to stop and did not.
    func takeAway(after limit: Duration)

    // All types share one implementation of these. They are listed here so that the compiler specialises them for each
    // type.
    var isReleased: Bool { get }
    func onLoss(_ handler: @escaping @Sendable (LossReason) -> Void) -> Int
    func forgetLossHandler(_ key: Int)
    func events() -> AsyncStream<Event>
}

extension Tenured {
    var isReleased: Bool { withTenure { $0.isReleased } }

    /// Calls `handler` once when the tenure ends by a loss, or at once if that has already happened.
    @discardableResult
    func onLoss(_ handler: @escaping @Sendable (LossReason) -> Void) -> Int {
        let (key, loss) = withTenure { $0.add(handler) }
        if let loss { handler(loss) }
        return key
    }

    func forgetLossHandler(_ key: Int) {
        // The handler is released outside the lock, together with everything that it refers to.
        let handler = withTenure { $0.removeLossHandler(key) }
        _ = handler
    }

    /// Calls `handler` once when the holder releases, or immediately if it already has.
    func onRelease(_ handler: @escaping @Sendable () -> Void) {
        if !withTenure({ $0.addReleaseHandler(handler) }) { handler() }
    }

    /// Returns a stream of the events from now on, which ends with the tenure.
    func events() -> AsyncStream<Event> {
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self)
        guard let key = withTenure({ $0.add(continuation) }) else {
            continuation.finish()
            return stream
        }
        continuation.onTermination = { [weak self] _ in _ = self?.withTenure { $0.removeStream(key) } }
        return stream
    }

    func tell(_ event: Event) {
        for stream in withTenure({ $0.note(event) }) { stream.yield(event) }
    }

    /// Records a loss that has happened, and tells everybody, once. One of the handlers cancels the body.
    func tellLoss(_ reason: LossReason) { withTenure { $0.recordLoss(reason) }?.tell() }

    /// Ends the tenure by a release: finishes the streams, and cancels the timers.
    ///
    /// - Returns: `false` if the tenure was released before.
    func endTenure() -> Bool {
        guard let release = withTenure({ $0.release() }) else { return false }
        release.hold?.ended()
        for timer in release.timers { TimerThread.shared.cancel(timer) }
        for stream in release.streams { stream.finish() }
        for handler in release.handlers { handler() }
        return true
    }

    /// Notes that somebody holds, so that the end of it is observed. It may have ended already.
    func isHeld(as hold: ObservedHold?) {
        guard let hold else { return }
        let isOver = withTenure { tenure in
            guard tenure.loss == nil, !tenure.isReleased else { return true }
            tenure.hold = hold
            return false
        }
        if isOver { hold.ended(isLost: true) }
    }

    // MARK: After a loss

    /// The time that a holder has to stop if it is told at the last moment.
    static var timeToStop: Duration { .seconds(1) }

    /// Calls `remove` when the holder has had its time to stop, unless there is a body, whose end removes the znodes.
    ///
    /// Without this, a program that keeps what it has lost would block all others for as long as the session lives.
    func cleanUp(
        after reason: LossReason, validUntil: ContinuousClock.Instant, _ remove: @escaping @Sendable (Self) -> Void
    ) {
        // ``takeAway(after:)`` follows after a time that the holder was told.
        guard reason != .heldTooLong else { return }
        schedule(at: max(validUntil, .now + Self.timeToStop)) { holder in
            if holder.withTenure({ $0.bodyStage }) == .notBegun { remove(holder) }
        }
    }

    // MARK: Longest hold

    /// Limits how long something is held, so that a holder that is alive but stuck does not block the others for ever.
    ///
    /// The holder is warned when a tenth of `limit` is left, and the tenure ends at the limit. Another tenth later,
    /// what is still held is taken away.
    func limitHold(to limit: Duration) {
        let limit = limit.bounded
        let end = ContinuousClock.now + limit
        schedule(at: end - limit / 10) { $0.tell(.holdEnds(end)) }
        schedule(at: end) { holder in
            holder.endEarly(.heldTooLong)
            // This time counts from when the holder is told, since a process that was stopped has had no time to end
            // anything.
            holder.schedule(at: .now + limit / 10) { $0.takeAway(after: limit) }
        }
    }

    private func schedule(at instant: ContinuousClock.Instant, _ body: @escaping @Sendable (Self) -> Void) {
        let timer = TimerThread.shared.schedule(at: instant) { [weak self] in
            guard let self, !isReleased else { return }
            body(self)
        }
        if !withTenure({ $0.keep(timer) }) { TimerThread.shared.cancel(timer) }
    }
}
