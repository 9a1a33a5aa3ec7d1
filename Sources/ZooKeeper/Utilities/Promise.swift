public import _ZooKeeperMutex

/// A value that is set once, and that any number of tasks can wait for.
///
/// The methods are inlinable, because other modules use several promises in each call. Without specialization, most of
/// their time is spent looking up type metadata.
@usableFromInline package final class Promise<Value: Sendable>: Sendable {
    @usableFromInline let storage: Locked<Value?>
    @usableFromInline let waiters: WaitList

    @inlinable package init() {
        storage = Locked(nil)
        waiters = WaitList()
    }

    /// Sets the value unless it is already set, and returns whether this call set it.
    @discardableResult @inlinable
    package func resolve(_ value: Value) -> Bool {
        let isFirst = storage.withLock { stored in
            guard case .none = stored else { return false }
            stored = .some(value)
            return true
        }
        if isFirst { waiters.open() }
        return isFirst
    }

    @inlinable package var current: Value? { storage.withLock { $0 } }

    /// Waits for the value, even if the calling task is cancelled.
    @inlinable package func value() async -> Value {
        while true {
            if let current { return current }
            if let ticket = waiters.reserve() { _ = await waiters.wait(ticket) }
        }
    }

    /// Waits for the value. Returns `nil` if the calling task is cancelled first.
    @inlinable package func valueUnlessCancelled() async -> Value? {
        guard let ticket = waiters.reserve() else { return current }
        return await waiters.waitUnlessCancelled(ticket) ? current : nil
    }

    /// Waits for the value, or returns `nil` at `deadline`. Other waiters are not affected.
    ///
    /// - Parameter isCancellable: Whether the cancellation of the calling task also ends the wait.
    @discardableResult
    package func value(until deadline: ContinuousClock.Instant, isCancellable: Bool) async -> Value? {
        guard let ticket = waiters.reserve() else { return current }
        let timer = TimerThread.shared.schedule(at: deadline) { self.waiters.withdraw(ticket) }
        defer { TimerThread.shared.cancel(timer) }
        let isOpen = isCancellable ? await waiters.waitUnlessCancelled(ticket) : await waiters.wait(ticket)
        return isOpen ? current : nil
    }
}
