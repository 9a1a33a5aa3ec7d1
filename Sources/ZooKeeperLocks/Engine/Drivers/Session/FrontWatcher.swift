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

    private struct State {
        var front: QueueFront
        var watches: [ContenderName: WatchID] = [:]
        /// The waiters to notify of the next deletion.
        var observers: [ContenderName: @Sendable () -> Void] = [:]
        /// Whether a watch has failed, or this object is no longer used.
        var isBroken: Bool = false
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
            guard !state.isBroken, basis == self.basis, listing.unmatchedWitnesses.isEmpty else { return false }
            state.front.record(listing)
            return true
        }
    }

    /// Obtains the start of the queue in a state later than this call, or `nil` if the caller must list the queue instead.
    ///
    /// - Parameter onChange: After a result other than `nil`, this is called once if any of its contenders leaves, or if that
    ///   can no longer be observed.
    func list(
        for own: ContenderName, in session: Session, deadline: RequestDeadline, onChange: (@Sendable () -> Void)?,
        handler: @escaping @Sendable (QueueListing?) -> Void
    ) {
        guard let added = state.withLock({ $0.isBroken ? nil : $0.front.extend(past: own) }) else {
            return handler(nil)
        }
        session.batchRequests {
            for contender in added { watch(contender, in: session, deadline: deadline) }
            // This response follows those of the watches, and the events of all earlier deletions.
            session.submit(.exists(path, watch: nil), deadline: deadline) { [self] result in
                guard case .success(.stat(let stat)) = result, Basis(stat, in: session) == basis else {
                    return handler(nil)
                }
                let listing = state.withLock { state in
                    let listing = state.isBroken ? nil : state.front.listing(including: own)
                    if listing != nil, let onChange { state.observers[own] = onChange }
                    return listing
                }
                handler(listing)
            }
        }
    }

    /// Sets a child watch, which reports the deletion of an ephemeral znode but not the writes that wake waiters.
    private func watch(_ contender: ContenderName, in session: Session, deadline: RequestDeadline) {
        let watch = try? session.reserveWatch(on: path, child: contender.string, by: .children, isOptional: true) {
            [self] event in
            // A reserve is persistent, so another client could also give it a child.
            guard case .success(let notification) = event, notification.kind == .deleted else {
                return close(in: session)
            }
            forget(contender)
            notifyObservers()
        }
        guard let watch else { return state.withLock { $0.isBroken = true } }
        let isKept = state.withLock { state in
            if !state.isBroken { state.watches[contender] = watch }
            return !state.isBroken
        }
        if !isKept { session.unsubscribe(from: watch) }
        session.submit(.children(path.appending(unchecked: contender.string), watch: watch), deadline: deadline) {
            [self] result in
            switch result {
            case .success: state.withLock { $0.front.confirmWatch(on: contender) }
            case .failure(let failure) where failure.code == .noNode: forget(contender)
            case .failure: state.withLock { $0.isBroken = true }
            }
        }
    }

    private func forget(_ contender: ContenderName) {
        state.withLock { state in
            state.front.recordDeletion(of: contender)
            state.watches[contender] = nil
        }
    }

    private func notifyObservers() {
        for notify in state.withLock({ exchange(&$0.observers, with: [:]) }).values { notify() }
    }

    func close(in session: Session) {
        let watches = state.withLock { state in
            state.isBroken = true
            return exchange(&state.watches, with: [:])
        }
        for watch in watches.values { session.unsubscribe(from: watch) }
        notifyObservers()
    }
}
