import ZooKeeper
import _ZooKeeperMutex

/// Runs work that is not urgent and is usually cancelled before it is due.
///
/// All items share one timer, which fires every ``interval`` for as long as any item is left. Scheduling and cancelling
/// an item therefore cost much less than with ``TimerThread``, and a burst of items wakes that thread only once.
package final class DeferredWork: Sendable {
    struct ID: Sendable { fileprivate let key: UInt64 }

    /// The time between two runs of the timer.
    package static let interval = Duration.milliseconds(25)

    private struct Item {
        var intervals: UInt64
        /// In intervals since `origin`. The timer's next run sets it.
        var due: Double?
        var runsOnClose: Bool
        var body: @Sendable () -> Void
    }

    private struct State {
        var items = SlotArray<Item>()
        var hasTimer = false
    }

    private let origin = Uptime.now
    private let state = Locked(State())

    /// Runs `body` on the timer thread after at least this many intervals, and at most one more.
    ///
    /// - Parameter runsOnClose: Whether closing the client runs `body` early, while it can still send requests.
    @discardableResult
    func schedule(
        afterIntervals count: UInt64 = 1, runsOnClose: Bool = false, _ body: @escaping @Sendable () -> Void
    ) -> ID {
        let item = Item(intervals: count, runsOnClose: runsOnClose, body: body)
        let (key, needsTimer) = state.withLock { state in
            defer { state.hasTimer = true }
            return (state.items.insert(item), !state.hasTimer)
        }
        if needsTimer { scheduleTimer() }
        return ID(key: key)
    }

    /// Cancels an item, unless it is already about to run.
    func cancel(_ id: ID) {
        // Release the closure outside the lock, because a deinitializer may run.
        let item = state.withLock { $0.items.remove(id.key) }
        _ = item
    }

    /// Runs the items that must not wait for the timer, because the session is about to be closed.
    func runBeforeClose() {
        for item in state.withLock({ $0.items.removeAll(where: \.runsOnClose) }) { item.body() }
    }

    private func scheduleTimer() {
        TimerThread.shared.schedule(at: .now + Self.interval) { [self] in runDueItems() }
    }

    private func runDueItems() {
        // Times are in intervals since `origin`.
        let now = (.now - origin) / Self.interval
        let (items, needsTimer) = state.withLock { state in
            var isAnyDue = false
            state.items.update { item in
                // A new item gets its time only here, so that scheduling need not read the clock.
                let due = item.due ?? now + Double(item.intervals)
                item.due = due
                isAnyDue = isAnyDue || due <= now
            }
            var items: [Item] = []
            if isAnyDue {
                items = state.items.removeAll { item in
                    (item.due ?? now) <= now
                }
            }
            state.hasTimer = state.items.count > 0
            return (items, state.hasTimer)
        }
        if needsTimer { scheduleTimer() }
        for item in items { item.body() }
    }
}
