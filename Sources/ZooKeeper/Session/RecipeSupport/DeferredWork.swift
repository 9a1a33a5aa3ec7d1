import Locking

/// Runs work that is not urgent and is usually cancelled before it is due.
///
/// All items share one timer, which fires every ``interval`` for as long as any item is left. Scheduling and cancelling
/// an item therefore cost much less than with ``TimerThread``, and a burst of items wakes that thread only once.
package final class DeferredWork: Sendable {
    package struct ID: Sendable { fileprivate let key: UInt64 }

    /// The longest time by which an item may be late.
    package static let interval = Duration.milliseconds(50)

    private struct Item {
        /// `nil` if the item runs when the timer next fires.
        var due: Uptime?
        var body: @Sendable () -> Void
    }

    private struct State {
        var items = SlotArray<Item>()
        var hasTimer = false
    }

    private let state = Locked(State())

    /// Runs `body` on the timer thread, within ``interval`` after `due`, or from now if `due` is `nil`.
    @discardableResult
    package func schedule(at due: Uptime? = nil, _ body: @escaping @Sendable () -> Void) -> ID {
        let (key, needsTimer) = state.withLock { state in
            defer { state.hasTimer = true }
            return (state.items.insert(Item(due: due, body: body)), !state.hasTimer)
        }
        if needsTimer { scheduleTimer() }
        return ID(key: key)
    }

    /// Cancels an item, unless it is already about to run.
    package func cancel(_ id: ID) {
        // Release the closure outside the lock, because a deinitializer may run.
        let item = state.withLock { $0.items.remove(id.key) }
        _ = item
    }

    private func scheduleTimer() {
        TimerThread.shared.schedule(at: .now + Self.interval) { [self] in runDueItems() }
    }

    private func runDueItems() {
        let now = Uptime.now
        let (items, needsTimer) = state.withLock { state in
            let items = state.items.removeAll { $0.due.map { $0 <= now } ?? true }
            state.hasTimer = state.items.count > 0
            return (items, state.hasTimer)
        }
        if needsTimer { scheduleTimer() }
        for item in items { item.body() }
    }
}
