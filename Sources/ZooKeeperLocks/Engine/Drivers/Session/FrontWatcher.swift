import ZooKeeper
import _ZooKeeperMutex

/// Keeps the ``QueueFront`` of one semaphore up to date, for one connection and one version of the semaphore's path.
final class FrontWatcher: Sendable {
    /// What must be unchanged since the listings. A missing znode proves a deletion only on a server that has listed the
    /// queue, and a new reserve, which is inserted at the front, also writes to the path.
    struct Basis: Hashable, Sendable {
        var epoch: UInt64
        var pathModification: Int64

        /// - Parameter stat: The path's metadata in the response that the session is delivering.
        init(_ stat: Stat, in session: Session) {
            epoch = session.epoch
            pathModification = stat.mzxid
        }
    }

    private enum Status {
        case usable
        /// An ACL keeps the session from watching a contender, so another watcher would fail too.
        case denied
        /// A watch has failed for another reason, or this object is no longer used.
        case broken
    }

    private struct State {
        var front: QueueFront
        var status: Status = .usable
        var hasPathWatch: Bool = false
        /// Keyed by the name of the contender, or by an empty string for the semaphore's path.
        var watches: [String: WatchID] = [:]
        /// The waiters to notify of the next change.
        var observers: [ContenderName: @Sendable () -> Void] = [:]
        var changeCount: Int = 0
    }

    private let path: NodePath
    private let basis: Basis
    private let state: Locked<State>

    init(_ path: NodePath, permits: Int, _ basis: Basis) {
        self.path = path
        self.basis = basis
        state = Locked(State(front: QueueFront(permits: permits)))
    }

    /// Adds a listing to the front, and returns whether that was possible.
    func record(_ listing: QueueListing, _ basis: Basis) -> Bool {
        state.withLock { state in
            guard state.status != .broken, basis == self.basis, listing.unmatchedWitnesses.isEmpty else { return false }
            state.front.record(listing)
            return true
        }
    }

    /// Obtains the start of the queue in a state later than this call, or `nil` if the caller must list the queue instead.
    ///
    /// - Parameter onChange: After a result other than `nil`, this is called once if any of its contenders leaves, a reserve
    ///   is inserted, or those changes can no longer be observed.
    func list(
        for own: ContenderName, in session: Session, deadline: RequestDeadline, onChange: (@Sendable () -> Void)?,
        handler: @escaping @Sendable (QueueListing?) -> Void
    ) {
        let added = state.withLock { $0.status == .usable ? $0.front.extend(past: own) : nil }
        guard let added else { return handler(nil) }
        let hasPathWatch = state.withLock { exchange(&$0.hasPathWatch, with: true) }
        session.batchRequests {
            if !hasPathWatch { watchPath(in: session, deadline: deadline) }
            for contender in added { watch(contender, in: session, deadline: deadline) }
            // This response follows those of the watches, and the events of all earlier deletions.
            session.submit(.exists(path, watch: nil), deadline: deadline) { [self] result in
                guard case .success(.stat(let stat)) = result, Basis(stat, in: session) == basis else {
                    return handler(nil)
                }
                let (listing, changeCount) = state.withLock { state in
                    (state.status == .usable ? state.front.listing(including: own) : nil, state.changeCount)
                }
                handler(listing)
                if listing != nil, let onChange { addObserver(own, after: changeCount, onChange) }
            }
        }
    }

    /// Ends this front when the path is written to, because a waiter that needs newly reserved permits must leave.
    private func watchPath(in session: Session, deadline: RequestDeadline) {
        guard let watch = reserveWatch(on: "", by: .get, in: session, handler: { [self] _ in close(in: session) })
        else { return }
        session.submit(.get(path, watch: watch), deadline: deadline) { [self] result in
            switch result {
            case .success(.data(_, let stat)) where Basis(stat, in: session) == basis: break
            // Another thread's call may already have a result.
            default: close(in: session)
            }
        }
    }

    /// Sets a child watch, which reports the deletion of an ephemeral znode but not the writes that wake waiters.
    private func watch(_ contender: ContenderName, in session: Session, deadline: RequestDeadline) {
        let watch = reserveWatch(on: contender.string, by: .children, in: session) { [self] event in
            // A reserve is persistent, so another client could also give it a child.
            guard case .success(let notification) = event, notification.kind == .deleted else {
                return close(in: session)
            }
            forget(contender)
            notifyObservers()
        }
        guard let watch else { return }
        session.submit(.children(path.appending(unchecked: contender.string), watch: watch), deadline: deadline) {
            [self] result in
            switch result {
            case .success: state.withLock { $0.front.confirmWatch(on: contender) }
            case .failure(let failure) where failure.code == .noNode: forget(contender)
            case .failure(let failure): stop(as: failure.code == .notAuthorized ? .denied : .broken)
            }
        }
    }

    /// Returns `nil`, and makes the front unusable, if the session is short of watches.
    private func reserveWatch(
        on name: String, by kind: Session.WatchKind, in session: Session, handler: @escaping Session.WatchHandler
    ) -> WatchID? {
        guard let watch = try? session.reserveWatch(on: path, child: name, by: kind, isOptional: true, handler: handler)
        else {
            stop(as: .broken)
            return nil
        }
        let isKept = state.withLock { state in
            if state.status == .usable { state.watches[name] = watch }
            return state.status == .usable
        }
        if !isKept { session.unsubscribe(from: watch) }
        return watch
    }

    /// Serves no further calls. The existing watches remain for the observers.
    private func stop(as status: Status) {
        state.withLock { if $0.status == .usable { $0.status = status } }
    }

    private func forget(_ contender: ContenderName) {
        state.withLock { state in
            state.front.recordDeletion(of: contender)
            state.watches[contender.string] = nil
        }
    }

    /// A waiter ignores a change until it has received its listing, so one that has happened meanwhile is reported now.
    private func addObserver(_ own: ContenderName, after changeCount: Int, _ notify: @escaping @Sendable () -> Void) {
        let hasChanged = state.withLock { state in
            if state.changeCount == changeCount { state.observers[own] = notify }
            return state.changeCount != changeCount
        }
        if hasChanged { notify() }
    }

    private func notifyObservers() {
        let observers = state.withLock { state in
            state.changeCount += 1
            return exchange(&state.observers, with: [:])
        }
        for notify in observers.values { notify() }
    }

    func close(in session: Session) {
        let watches = state.withLock { state in
            state.status = .broken
            return exchange(&state.watches, with: [:])
        }
        for watch in watches.values { session.unsubscribe(from: watch) }
        notifyObservers()
    }
}
