import ZooKeeper
import _ZooKeeperMutex

/// Replaces a first waiter's child watch on a semaphore, which only a listing can set, with one watch for each holder.
///
/// Like a child watch, it reports one change. It then removes its watches from the server, so that a later release
/// notifies only the next first waiter.
final class FrontWatch: Sendable {
    private struct State {
        var watches: [WatchID] = []
        var isStarted: Bool = false
        var hasChanged: Bool = false
        var isCancelled: Bool = false
    }

    private let session: Session
    private let onChange: @Sendable () -> Void
    private let state: Locked<State> = Locked(State())

    init(in session: Session, onChange: @escaping @Sendable () -> Void) {
        self.session = session
        self.onChange = onChange
    }

    /// Reserves a data watch for the caller's next `get`, or returns `nil` if the session is short of watches.
    ///
    /// Other requests would save the download. However, `exists` can succeed although an ACL withholds the event, and a
    /// server with `WatchManagerOptimized` can drop the deletion's event for a child watch.
    func reserve(on path: NodePath) -> WatchID? {
        let watch = try? session.reserveObserversWatch(on: path, by: .get, isOptional: true) { [self] _ in
            update { $0.hasChanged = true }
        }
        if let watch { update { $0.watches.append(watch) } }
        return watch
    }

    /// Starts to report a change, even an earlier one. A waiter ignores changes until it has received its listing.
    func start() { update { $0.isStarted = true } }

    func cancel() { update { $0.isCancelled = true } }

    /// Applies `change`, and calls `onChange` once if it is due. After that or a cancellation, removes the watches.
    private func update(_ change: (inout State) -> Void) {
        let (unneeded, isDue) = state.withLock { state in
            change(&state)
            let isDue = state.isStarted && state.hasChanged && !state.isCancelled
            if isDue { state.isCancelled = true }
            return (state.isCancelled ? exchange(&state.watches, with: []) : [], isDue)
        }
        if !unneeded.isEmpty {
            session.batchRequests {
                for watch in unneeded { session.unsubscribe(from: watch) }
            }
        }
        if isDue { onChange() }
    }
}
