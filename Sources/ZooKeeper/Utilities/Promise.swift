import _ZooKeeperMutex

/// A value that is set once, and that any number of tasks can wait for.
package final class Promise<Value: Sendable>: Sendable {
    private typealias Waiter = UnsafeContinuation<Value?, Never>

    private struct State {
        var value: Value?
        /// The waiters, keyed by ticket. A value is `nil` while a waiter has a ticket but no continuation yet. A
        /// missing ticket has been withdrawn, which ensures that a cancellation arriving before the continuation is not
        /// lost.
        var waiters: [UInt64: Waiter?] = [:]
        var lastTicket: UInt64 = 0
    }

    private let state = Locked(State())

    package init() {}

    /// Sets the value unless it is already set, and returns whether this call set it.
    @discardableResult
    package func resolve(_ value: Value) -> Bool {
        let waiters = state.withLock { state -> [UInt64: Waiter?]? in
            guard state.value == nil else { return nil }
            state.value = .some(value)
            defer { state.waiters = [:] }
            return state.waiters
        }
        guard let waiters else { return false }
        for waiter in waiters.values { waiter?.resume(returning: value) }
        return true
    }

    package var current: Value? { state.withLock { $0.value } }

    /// Waits for the value, even if the calling task is cancelled.
    package func value() async -> Value {
        while true {
            guard let ticket = reserve() else {
                if let current { return current }
                continue
            }
            if let value = await withUnsafeContinuation({ add($0, ticket) }) { return value }
        }
    }

    /// Waits for the value. Returns `nil` if the calling task is cancelled first.
    package func valueUnlessCancelled() async -> Value? {
        guard let ticket = reserve() else { return current }
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { add($0, ticket) }
        } onCancel: {
            withdraw(ticket)
        }
    }

    /// Waits for the value, or returns `nil` at `deadline`. Other waiters are not affected.
    ///
    /// - Parameter isCancellable: Whether the cancellation of the calling task also ends the wait.
    @discardableResult
    package func value(until deadline: ContinuousClock.Instant, isCancellable: Bool) async -> Value? {
        guard let ticket = reserve() else { return current }
        let timer = TimerThread.shared.schedule(at: deadline) { self.withdraw(ticket) }
        defer { TimerThread.shared.cancel(timer) }
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { add($0, ticket) }
        } onCancel: {
            if isCancellable { withdraw(ticket) }
        }
    }

    /// Returns a ticket for a new waiter, or `nil` if the promise is already resolved.
    private func reserve() -> UInt64? {
        state.withLock { state in
            guard state.value == nil else { return nil }
            state.lastTicket += 1
            state.waiters[state.lastTicket] = .some(nil)
            return state.lastTicket
        }
    }

    private func add(_ waiter: Waiter, _ ticket: UInt64) {
        let result = state.withLock { state -> Value?? in
            guard state.waiters[ticket] != nil else { return .some(state.value) }
            state.waiters[ticket] = .some(waiter)
            return nil
        }
        if let result { waiter.resume(returning: result) }
    }

    private func withdraw(_ ticket: UInt64) {
        let waiter = state.withLock { $0.waiters.removeValue(forKey: ticket) ?? nil }
        waiter?.resume(returning: nil)
    }
}
