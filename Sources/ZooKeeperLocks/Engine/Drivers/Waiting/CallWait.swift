import ZooKeeper
import _ZooKeeperMutex

#if ServiceLifecycleSupport
internal import ServiceLifecycle
#endif

/// The suspension of one call, with its timeout, its cancellation and the shutdown of its service.
///
/// Those three only *interrupt* the wait. Its owner then cleans up and calls ``finish(_:)``, so a grant that races with
/// an interruption is never dropped. A conforming class only stores the state, which saves each call an allocation.
protocol CallWait: AnyObject, Sendable {
    associatedtype Outcome: Sendable

    func withWaitState<R: Sendable>(_ body: (inout WaitState<Outcome>) -> R) -> R

    /// Called when the deadline has passed. Returns how much longer to wait before the next call, or `nil` to time out.
    func takeOvertime() -> Duration?
}

struct WaitState<Outcome: Sendable>: Sendable {
    fileprivate var continuation: UnsafeContinuation<Outcome, Never>?
    /// Set only until the task takes it, because it may retain the wait.
    fileprivate var outcome: Outcome?
    fileprivate var interruption: QueueMachine.ExitReason?
    fileprivate var handler: Handler?
    fileprivate var timer: TimerThread.ID?
    fileprivate var isFinished = false
}

/// A bare closure would need an allocation to pass through a generic function.
private struct Handler { let run: @Sendable (QueueMachine.ExitReason) -> Void }

/// A wait that has no other state.
final class PlainWait<Outcome: Sendable>: CallWait {
    private let state = Locked(WaitState<Outcome>())

    func withWaitState<R: Sendable>(_ body: (inout WaitState<Outcome>) -> R) -> R { state.withLock { body(&$0) } }
}

extension CallWait {
    /// The first reason for which the wait was interrupted.
    var interruption: QueueMachine.ExitReason? { withWaitState { $0.interruption } }

    /// Starts the timeout, and calls `handler` for the first interruption, even if that has already occurred.
    @inline(never) func start(
        until deadline: Uptime?, onInterruption handler: @escaping @Sendable (QueueMachine.ExitReason) -> Void
    ) {
        let interruption = withWaitState { state -> QueueMachine.ExitReason? in
            guard !state.isFinished else { return nil }
            state.handler = Handler(run: handler)
            if let deadline {
                state.timer = TimerThread.shared.schedule(atUptime: deadline) { self.deadlinePassed() }
            }
            return state.interruption
        }
        if let interruption { handler(interruption) }
    }

    func takeOvertime() -> Duration? { nil }

    private func deadlinePassed() {
        guard let overtime = takeOvertime() else { return interrupt(.timedOut) }
        withWaitState { state in
            guard !state.isFinished else { return }
            state.timer = TimerThread.shared.schedule(atUptime: .now + overtime) { self.deadlinePassed() }
        }
    }

    @inline(never) func interrupt(_ reason: QueueMachine.ExitReason) {
        let handler = withWaitState { state -> Handler? in
            guard state.interruption == nil else { return nil }
            state.interruption = reason
            if case .timedOut = reason { state.timer = nil }
            return state.handler
        }
        handler?.run(reason)
    }

    /// Resumes the task. Later outcomes are ignored.
    func finish(_ outcome: Outcome) {
        // The handler is released outside the lock, since a deinitializer may run.
        let (continuation, timer, _) = withWaitState { state in
            if !state.isFinished, state.continuation == nil { state.outcome = outcome }
            state.isFinished = true
            return (state.continuation.take(), state.timer.take(), state.handler.take())
        }
        if let timer { TimerThread.shared.cancel(timer) }
        continuation?.resume(returning: outcome)
    }

    /// Suspends until the wait has finished. Call this method only once.
    ///
    /// - Parameter endsWithService: Whether a graceful shutdown of the calling task's service interrupts the wait.
    @inline(__always) func outcome(endsWithService: Bool = false) async -> Outcome {
        // Suspending would let other work take the caller's actor.
        if let outcome = takeOutcome() { return outcome }
        #if ServiceLifecycleSupport
        guard endsWithService else { return await cancellableOutcome() }
        return await withGracefulShutdownHandler {
            await cancellableOutcome()
        } onGracefulShutdown: { [self] in
            // The service group holds its own mutex during this call.
            TimerThread.shared.schedule(at: .now) { self.interrupt(.shuttingDown) }
        }
        #else
        return await cancellableOutcome()
        #endif
    }

    @inline(__always) private func cancellableOutcome() async -> Outcome {
        await withTaskCancellationHandler {
            await withUnsafeContinuation { suspend($0) }
        } onCancel: {
            interrupt(.cancelled)
        }
    }

    @inline(never) private func takeOutcome() -> Outcome? { withWaitState { $0.outcome.take() } }

    @inline(never) private func suspend(_ continuation: UnsafeContinuation<Outcome, Never>) {
        let outcome = withWaitState { state in
            if !state.isFinished { state.continuation = continuation }
            return state.outcome.take()
        }
        if let outcome { continuation.resume(returning: outcome) }
    }
}
