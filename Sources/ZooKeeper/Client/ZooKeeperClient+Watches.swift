import _ZooKeeperMutex

extension ZooKeeperClient {
    /// Reads the data of a znode and sets a watch that fires when the data changes or the znode is deleted.
    ///
    /// - Throws: Any error thrown by ``get(_:)``, or `tooManyWatches`. If this method throws, no watch is set.
    public func getAndWatch(_ path: NodePath) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat, watch: Watch)
    {
        let (reply, watch) = try await performAndWatch(path, .get) { .get(path, watch: $0) }
        guard case .data(let data, let stat) = reply else { throw unexpectedResponse(.get(path, watch: nil)) }
        return (data, stat, watch)
    }

    /// Returns the `Stat` of a znode, or `nil` if the znode does not exist, and sets a watch that fires when the znode
    /// is created or deleted or its data changes.
    public func existsAndWatch(_ path: NodePath) async throws(ZooKeeperError) -> (stat: Stat?, watch: Watch) {
        let (reply, watch) = try await performAndWatch(path, .exists) { .exists(path, watch: $0) }
        guard case .stat(let stat) = reply else { return (nil, watch) }
        return (stat, watch)
    }

    /// Returns the names of a znode's children and sets a watch that fires when a child is created or deleted, or when
    /// the znode itself is deleted.
    ///
    /// - Throws: Any error thrown by ``children(_:)``, or `tooManyWatches`. If this method throws, no watch is set.
    public func childrenAndWatch(_ path: NodePath) async throws(ZooKeeperError) -> (names: [String], watch: Watch) {
        let (reply, watch) = try await performAndWatch(path, .children) { .children(path, watch: $0) }
        guard case .children(let names, _) = reply else { throw unexpectedResponse(.children(path, watch: nil)) }
        return (names, watch)
    }

    private func performAndWatch(
        _ path: NodePath, _ kind: Session.WatchKind, _ request: (WatchID) -> Request
    ) async throws(ZooKeeperError) -> (Reply, Watch) {
        leaseDemand.recordRead()
        return try await perform("watch", path, mayRepeat: true) { session, deadline in
            do throws(RequestFailure) {
                let watch = try Watch(session, path, kind)
                switch await session.perform(request(watch.id), deadline: deadline) {
                case .success(let reply): return .success((reply, watch))
                // The znode does not exist, so the watch waits for its creation.
                case .failure(let failure) where failure.code == .noNode && kind == .exists:
                    return .success((.done, watch))
                case .failure(let failure): return .failure(failure)
                }
            } catch {
                return .failure(error)
            }
        }
    }
}

/// A one-shot watch on a znode.
///
/// A watch survives a lost connection, and reports changes made during the outage once the client has reconnected. No
/// event is missed while the session is alive, with one exception: a znode that is both created *and* deleted while the
/// client is disconnected is not reported.
///
/// If you drop the last reference to a watch before it has fired, the client removes it from the server.
///
/// Removing a watch takes one request. If the client reconnects after an event, and no response has followed that
/// event, it first sends one transaction that changes nothing, so that its reads reflect the change. Each session that
/// replaces another also starts with such a transaction.
public final class Watch: Sendable {
    /// The path of the watched znode.
    public let path: NodePath
    let id: WatchID
    private let session: Session
    private let outcome: Outcome

    private final class Outcome: Sendable {
        let result: Promise<Result<WatchEvent, RequestFailure>> = Promise()
        let handler: Locked<(@Sendable () -> Void)?> = Locked(nil)

        func callHandlerIfEnded() {
            if result.current != nil { handler.withLock { $0.take() }?() }
        }
    }

    fileprivate init(_ session: Session, _ path: NodePath, _ kind: Session.WatchKind) throws(RequestFailure) {
        self.path = path
        self.session = session
        let outcome = Outcome()
        self.outcome = outcome
        id = try session.reserveObserversWatch(on: path, by: kind) { notification in
            outcome.result.resolve(notification.map { WatchEvent($0.kind, path: path) })
            outcome.callHandlerIfEnded()
        }
    }

    deinit {
        session.unsubscribe(from: id)
    }

    /// Waits for the watch to fire and returns the event. Any number of tasks can call this method, even after the
    /// event has arrived.
    ///
    /// - Throws: ``ZooKeeperError`` with the code `sessionExpired` or `closed` if the session ends first, or
    ///   `cancelled` if the calling task is cancelled. Cancellation does not remove the watch.
    public func event() async throws(ZooKeeperError) -> WatchEvent {
        switch await outcome.result.valueUnlessCancelled() {
        case .success(let event): return event
        case .failure(let failure): throw failure.error(operation: "watch", path: path)
        case nil: throw ZooKeeperError(.cancelled, operation: "watch", path: path)
        }
    }

    /// Whether the watch has fired or failed. Its event precedes any response that reflects the change.
    package var hasEnded: Bool { outcome.result.current != nil }

    /// Calls `handler` once the watch has fired or failed, unless a later call replaces it. It must not block.
    package func onEnd(_ handler: @escaping @Sendable () -> Void) {
        outcome.handler.withLock { $0 = handler }
        outcome.callHandlerIfEnded()
    }

    /// Returns when one of `watches` fires or fails, at the deadline, or when the calling task is cancelled.
    package static func waitForAny(of watches: [Watch], until deadline: ContinuousClock.Instant? = nil) async {
        await withTaskGroup { group in
            for watch in watches { group.addTask { _ = try? await watch.event() } }
            if let deadline { group.addTask { try? await Task.sleep(until: deadline) } }
            await group.next()
            group.cancelAll()
        }
    }
}
