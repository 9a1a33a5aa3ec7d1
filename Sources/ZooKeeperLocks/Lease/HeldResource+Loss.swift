import ZooKeeper

/// What to do when a resource is lost.
struct LossHandler: Sendable {
    /// Cancels a body. It can be called twice, and must follow the rules of ``TimerThread/leaseDeadlines``.
    var stop: (@Sendable (LossReason) -> Void)?
    /// Does any other work, possibly much later.
    var notify: (@Sendable (LossReason) -> Void)?
}

/// The first step of a loss, which ends the holder's event streams and cancels its bodies.
///
/// Resuming a task can block, because Dispatch retries indefinitely at a thread limit. These calls on the paths of a
/// loss resume a task or run application code, but do not hold back a cancellation:
///
/// - Ending an event stream. If one takes a quarter of the stop margin, the bodies are cancelled from `zk-lease`.
/// - `Task.cancel`, which runs the handlers. It marks the body first, and other threads take over the remaining bodies.
/// - Dropping the last reference to a `ClaimedBatch`. `zk-lease` never retains a batch, and leaves batches to
///   `zk-stop`.
/// - Logging the loss, which only queues the message, and reads neither the logger's level nor its metadata provider.
/// - Metrics, `notify` handlers, the session's observers and its pending requests, all of which follow the stop.
/// - Earlier work of the detecting thread. The client neither releases the lock nor closes the session meanwhile. If
///   the event loop or `zk-timer` is blocked, the lease is no longer renewed, and its deadline stops the holder.
struct HolderStop: Sendable {
    /// The least time that one stream gets to end. A shorter time would also expire on a busy machine. The
    /// cancellation could then overtake the `lost` event, which the stream's reader would never receive.
    private static let minimumStreamTime: Duration = .milliseconds(25)

    let reason: LossReason
    let streamKeys: [Int]
    let handlers: [@Sendable (LossReason) -> Void]

    /// Ends the holder's event streams, and then cancels its bodies, because a cancelled reader could miss the `lost`
    /// event.
    ///
    /// Resuming a stream's reader can block indefinitely at a thread limit. A timer therefore cancels the bodies if one
    /// stream takes a quarter of the time that they have to stop (from 25 to 150 ms).
    func perform(on client: ZooKeeperClient, endStream: (Int) -> Void) {
        let cancel: @Sendable () -> Void = { for handler in handlers { handler(reason) } }
        // A timer may already have called the handlers, which tolerate a second call.
        defer { cancel() }
        guard !streamKeys.isEmpty else { return }

        let limit = max(client.bodyCancellations.stopMargin / 4, Self.minimumStreamTime)
        for key in streamKeys {
            let timer = TimerThread.leaseDeadlines.schedule(atUptime: .now + limit, cancel)
            endStream(key)
            TimerThread.leaseDeadlines.cancel(timer)
        }
    }
}

/// The second step of a loss, which can block in the metrics backend or run state machines.
struct LossReport: Sendable {
    let reason: LossReason
    let handlers: [@Sendable (LossReason) -> Void]
    let hold: ObservedHold?
}

/// A loss first stops the holder, and is then reported. Each step runs once, on the first thread that reaches it.
extension HeldResource {
    /// Calls `handler` once when the resource is lost, or immediately if it already has been.
    func addLossHandler(_ handler: LossHandler) -> Int {
        let (key, loss) = withHoldState { $0.add(handler) }
        if let loss {
            handler.stop?(loss)
            handler.notify?(loss)
        }
        return key
    }

    /// Adds a handler that need not run before the lease expires.
    @discardableResult
    func onLoss(_ notify: @escaping @Sendable (LossReason) -> Void) -> Int {
        addLossHandler(LossHandler(notify: notify))
    }

    func removeLossHandler(_ key: Int) {
        // Release the handler, and everything that it captures, outside the mutex.
        let handler = withHoldState { $0.removeLossHandler(key) }
        _ = handler
    }

    /// Records a loss and stops the holder, without blocking. A call of ``finishLoss()`` must follow on another thread.
    func stop(because reason: LossReason) {
        let isNewLoss = recordLoss(reason)
        // The session may recover before that call.
        if isNewLoss { freezeValidity() }

        // Another thread may have recorded the loss, and be delayed before it stops the holder.
        guard withHoldState({ $0.mustEndStreams }) else { return stopHolder() }
        client.bodyCancellations.deliver { [self] in stopHolder() }
    }

    private func stopHolder() { withHoldState { $0.takeStop() }?.perform(on: client, endStream: endStream) }

    /// Finishes a stream with the events of a loss, if there was one. The cancellation of its reader calls this too, so
    /// a stream behind a blocked one still gets those events.
    func endStream(_ key: Int) {
        guard let (stream, events) = withHoldState({ $0.removeStream(key) }) else { return }
        for event in events { stream.yield(event) }
        stream.finish()
    }

    /// Stops the holder after a recorded loss, and then reports the loss. Skips a step that another thread has begun.
    ///
    /// - Parameter begin: Logs the loss and does any other work that cannot block.
    /// - Returns: The reason, if this call has reported the loss.
    @discardableResult
    func performLossSteps(begin: (LossReason) -> Void = { _ in }) -> LossReason? {
        let report = withHoldState { $0.takeReport() }
        if let report { begin(report.reason) }
        // Stopping is a separate step, which can be pending even if this call has nothing to report.
        stopHolder()
        guard let report else { return nil }

        // Both steps have copied the closures that they call. Drop the stored handlers, which can retain the holder,
        // and release them and everything that they capture outside the mutex.
        let storedHandlers = withHoldState { $0.removeLossHandlers() }
        _ = storedHandlers
        report.hold?.ended(by: report.reason)
        for handler in report.handlers { handler(report.reason) }
        return report.reason
    }
}

extension LossReason {
    /// - Parameter sessionEnd: See ``Session/GrantEvent/mustStop(sessionEnd:)``.
    init(sessionEnd: ZooKeeperError.Code?) { self = sessionEnd.map(LossReason.init) ?? .leaseExpired }
}
