import _ZooKeeperMutex

/// Manages a session's watch subscriptions and delivers watch events to the subscribers.
extension Session {
    /// A watch event. It omits the path, which the subscriber already knows, to avoid allocating a string per event.
    package struct WatchNotification: Hashable, Sendable {
        package var kind: WatchEvent.Kind
        /// The last component of the path, or an empty string for a child watch.
        package var name: String
    }

    package typealias WatchHandler = @Sendable (Result<WatchNotification, RequestFailure>) -> Void

    /// The limit on ``watchBytes``.
    package static var watchBudget: Int { WatchTable.byteBudget }
    /// The total size of the watched paths, including those that no longer have a subscriber.
    package var watchBytes: Int { core.withLock { $0.watches.bytes } }

    /// Reserves an entry for a watch that the caller's next request will set. `handler` runs at most once.
    ///
    /// - Parameters:
    ///   - child: The name of the child of `path` to watch, or an empty string to watch `path` itself.
    ///   - isOptional: Whether the caller can continue without the watch, and so leaves room for those that cannot.
    /// - Throws: ``ZooKeeperError/Code/tooManyWatches``, or the error that ended the session.
    package func reserveWatch(
        on path: NodePath, child: String = "", by request: WatchKind, isOptional: Bool = false,
        handler: @escaping WatchHandler
    ) throws(RequestFailure) -> WatchID {
        try reserve {
            $0.insert(path: path, child: child, list: request.list, isOptional: isOptional, handler: handler)
        }
    }

    /// Reserves a watch that may never fire, and is therefore removed from the server once it has no subscribers.
    package func reserveObserversWatch(
        on path: NodePath, by request: WatchKind, isOptional: Bool = false, handler: @escaping WatchHandler
    ) throws(RequestFailure) -> WatchID {
        try reserve { watches in
            guard let id = watches.insert(path: path, list: request.list, isOptional: isOptional, handler: handler)
            else { return nil }
            watches.markObserved(id)
            return id
        }
    }

    package typealias WatchResponseHandler = @Sendable (Result<Void, RequestFailure>) -> Void

    package enum WatchProgress: Sendable {
        /// The caller must send a request to set the watch.
        case needsRequest
        /// A request that sets the watch is already pending.
        case requested
        case set
    }

    /// Reserves an entry for a data watch, for a caller that only needs to know that the znode exists and is watched.
    ///
    /// No request is needed if the watch was already set on this connection, or if a pending request will set it.
    /// Subsequent changes to the znode are reported in order with other events and responses.
    ///
    /// The caller must be prepared for an event to arrive on another thread before this method returns
    /// ``WatchProgress/set``.
    ///
    /// - Parameter onResponse: If the result is ``WatchProgress/requested``, called once with the response, in order
    ///   with watch events. It is not called when the session ends.
    package func joinWatch(
        on path: NodePath, child: String, handler: @escaping WatchHandler, onResponse: @escaping WatchResponseHandler
    ) throws(RequestFailure) -> (id: WatchID, progress: WatchProgress) {
        try reserve { $0.join(path: path, child: child, list: .data, handler: handler, onResponse: onResponse) }
    }

    /// Reserves an entry in the watch table, and drops unused watches if that is necessary to make room.
    ///
    /// - Parameter insert: Adds the subscriber to the table, or returns `nil` if there is no room.
    private func reserve<Reservation: Sendable>(
        _ insert: @Sendable (inout WatchTable) -> Reservation?
    ) throws(RequestFailure) -> Reservation {
        let result = core.withLock { core -> Result<Reservation, RequestFailure> in
            if case .ended(let code) = core.connectionStatus {
                return .failure(RequestFailure(code, wasNeverSent: true))
            }
            if let reservation = insert(&core.watches) { return .success(reservation) }
            // Hold the mutex while dropping unused watches, or a new watch on one of these znodes could be dropped
            // along with the old one. Drop only a few at a time, because the timer thread may be waiting for the mutex.
            while case let unused = core.watches.unused(atMost: 100), !unused.isEmpty {
                let hasDropped = transport.dropWatches(unused)
                guard hasDropped else { break }
                core.watches.remove(unused)
                if let reservation = insert(&core.watches) { return .success(reservation) }
            }
            let detail =
                "cannot set another watch because the client has \(core.watches.count) watches whose paths total "
                + "\(core.watches.bytes) bytes; use more clients or shorter paths"
            return .failure(RequestFailure(.tooManyWatches, detail: detail))
        }
        return try result.get()
    }

    package enum WatchKind: Sendable {
        case get, exists, children

        var list: WatchTable.List {
            switch self {
            case .get: .data
            case .exists: .exists
            case .children: .children
            }
        }
    }

    /// Unsubscribes from a watch. The server may still send its event, which is ignored if no subscribers remain.
    package func unsubscribe(from id: WatchID) {
        let hasUnwanted = core.withLock { core in
            core.watches.unsubscribe(id)
            return core.watches.hasUnwanted
        }
        if hasUnwanted { removeUnwantedWatches() }
    }

    /// Handles a watch event from a transport that identifies the watch only by its path and list.
    func fired(_ path: NodePath, in list: WatchTable.List, _ kind: WatchEvent.Kind) {
        if let id = core.withLock({ $0.watches.id(of: path, in: list) }) { fired(id, kind) }
    }

    /// Handles a watch event from the transport.
    package func fired(_ id: WatchID, _ kind: WatchEvent.Kind) {
        let subscribers = core.withLock { core in
            // After a reconnect, the next server may lack this change, so a quorum write would have to precede any read.
            if core.freshness == .current { core.freshness = .unconfirmed }
            return core.watches.fired(id)
        }
        guard let subscribers else { return }
        let notification = WatchNotification(kind: kind, name: subscribers.name)
        subscribers.first?.notify(.success(notification))
        for handler in subscribers.others { handler.notify(.success(notification)) }
    }
}
