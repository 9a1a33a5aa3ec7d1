#if canImport(Glibc) && (CTransport || !NIOTransport)
import _ZooKeeperMutex

/// Makes the event loop call one transport, now or later. Any thread may use it.
final class LoopAlarm: Sendable {
    private struct State {
        var descriptor: WakeupDescriptor?
        var due: Uptime?
    }

    private let state = Locked(State())
    /// The multi-threaded build wakes the loop for every response, which is faster with an event than with a timer.
    private let usesEvent: Bool

    init(usesEvent: Bool) { self.usesEvent = usesEvent }

    /// Returns the descriptor to register with the event loop, or `nil` after setting `errno`.
    func open() -> Int32? {
        guard let descriptor: WakeupDescriptor = usesEvent ? .event() : .timer(blocking: false) else { return nil }
        state.withLock { $0 = State(descriptor: descriptor) }
        return descriptor.rawValue
    }

    func close() { state.withLock { $0.descriptor.take()?.close() } }

    /// Wakes the loop without making the alarm due. Only the multi-threaded build uses this.
    func signal() { state.withLock { $0.descriptor?.signal() } }

    /// Sets the alarm, unless it is already set to an earlier time.
    func set(to due: Uptime) {
        state.withLock { state in
            if let earlier = state.due, earlier <= due { return }
            state.due = due
            let delay = max(.zero, due - .now)
            let isTimerDescriptor = !usesEvent
            if isTimerDescriptor {
                state.descriptor?.arm(after: delay)
            } else if delay == .zero {
                state.descriptor?.signal()
            } else {
                // An event descriptor cannot be armed, so the timer thread signals it.
                TimerThread.shared.schedule(at: due.instant) { [weak self] in self?.signal() }
            }
        }
    }

    /// Returns whether the alarm is due, and clears it if so.
    func clearIfDue() -> Bool {
        state.withLock { state in
            guard let due = state.due, !usesEvent || due <= .now else { return false }
            state.due = nil
            return true
        }
    }
}
#endif
