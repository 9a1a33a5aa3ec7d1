#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

extension CClientTransport {
    /// Passes a request to the C client on the calling thread. The response arrives through ``Session/complete(_:_:)``.
    ///
    /// - Returns: The reason why the request was rejected, or `nil` if it was accepted.
    func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        let (status, socket) = handle.withLock { handle -> (status: Int32, socket: Int32) in
            guard let pointer = handle.pointer, !handle.isClosing else { return (ZCLOSING.rawValue, socket: -1) }
            guard isConnected(pointer) else {
                let mayReconnect = c.is_unrecoverable(pointer) == 0
                return (mayReconnect ? ZCONNECTIONLOSS.rawValue : ZINVALIDSTATE.rawValue, socket: -1)
            }
            if request.isCredential { inbox.collect { sendBarrierIfReconnected(pointer) } }
            let maySendNow = handle.sendOrder.admit(request, id, pendingCount: inbox.content.pointee.pendingCount)
            // A request that must wait counts as accepted, because it is queued for `sendQueuedRequests`.
            guard maySendNow else { return (status: 0, handle.socket) }
            let status = inbox.collect { enqueue(request, to: pointer, id) }
            return (status, handle.socket)
        }
        if socket >= 0 { Outbox.send(socket) }
        return status == 0 ? nil : TransportError(submitStatus: status)
    }

    /// Returns whether requests can be passed to the C client.
    ///
    /// If so, the session cannot expire while the caller holds the handle's lock, because that takes a new connection.
    /// In an expired session, `zoo_amulti` (3.8.0) would free paths that it never allocated.
    private func isConnected(_ pointer: OpaquePointer) -> Bool {
        inbox.content.pointee.isConnected && c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
    }

    /// Sends the requests that ``SendOrder`` held back until earlier ones had completed. Call this inside
    /// ``Inbox/collect(_:)``.
    func sendQueuedRequests(_ pointer: OpaquePointer, _ handle: inout Handle) {
        // A credential may have been queued on an earlier connection.
        if isConnected(pointer) { sendBarrierIfReconnected(pointer) }
        while isConnected(pointer),
            let (request, id) = handle.sendOrder.next(pendingCount: inbox.content.pointee.pendingCount)
        {
            guard enqueue(request, to: pointer, id) != 0 else { continue }
            // Either the connection was lost in the meantime, or the session has ended, which is reported separately.
            inbox.content.pointee.events.append(.completed(id, .failure(.lostBeforeSending)))
        }
    }

    /// Fails the requests that ``SendOrder`` has held back on a lost connection, because a write must not follow a lost one.
    /// A credential stays, because the session submits it only once.
    func failQueuedRequests(of session: Session) {
        let ids = handle.withLock { $0.sendOrder.removeAllButCredentials() }
        for id in ids { session.complete(id, .failure(.lostBeforeSending)) }
    }

    /// Sends a request ahead of a credential if the session has reconnected.
    ///
    /// After a reconnect, the C client presents its earlier credentials and restores its watches, and reports neither. It
    /// would put a new credential in the middle of those packets, or complete it with an earlier credential's response. The
    /// response to this request shows that all of them are done. Call this inside ``Inbox/collect(_:)``.
    private func sendBarrierIfReconnected(_ pointer: OpaquePointer) {
        guard inbox.content.pointee.mayBeRestoringState else { return }
        inbox.content.pointee.mayBeRestoringState = false
        let context = UnsafeRawPointer(bitPattern: UInt(RequestID.unassigned.key))
        let status = c.zoo_awexists(pointer, "/", nil, nil, Callbacks.stat, context)
        if status == 0 { inbox.content.pointee.pendingCount += 1 }
    }

    /// Removes the watches from the C client, and returns `false` if it has to keep all of them.
    func dropWatches(_ watches: [RegisteredWatch]) -> Bool {
        // The multi-threaded build's threads use the same watch tables, and 3.8.0 does not lock them.
        guard !client.isThreaded else { return false }
        return handle.withLock { handle in
            guard let pointer = handle.pointer, !handle.isClosing else { return false }
            inbox.collect {
                for watch in watches {
                    // The C client uses up a request number even though it sends nothing.
                    countRequest(pointer)
                    // This removes the watch only locally. If the znode changes later, the server's event is ignored.
                    let isLocal: Int32 = 1
                    _ = c.zoo_aremove_watches(
                        pointer, endpoint.chroot.full(watch.path),
                        watch.list == .children ? ZWATCHTYPE_CHILD : ZWATCHTYPE_DATA, Callbacks.watch,
                        watchContext(watch.id, watch.list), isLocal, nil, nil)
                }
            }
            return true
        }
    }

    /// Counts one request, and skips any reserved request numbers; see ``RequestNumbers``.
    private func countRequest(_ pointer: OpaquePointer) {
        for _ in 0..<RequestNumbers.count() { _ = c.zoo_adelete(pointer, "no path", -1, Callbacks.done, nil) }
    }

    private func enqueue(_ request: Request, to pointer: OpaquePointer, _ id: RequestID) -> Int32 {
        countRequest(pointer)
        let status = call(request, on: pointer, id)
        if status == 0 { inbox.content.pointee.pendingCount += 1 }
        return status
    }

    private func call(_ request: Request, on pointer: OpaquePointer, _ id: RequestID) -> Int32 {
        // Passing a string directly would copy it.
        endpoint.chroot.full(request.path ?? .root).withCString { call(request, at: $0, on: pointer, id) }
    }

    /// Calls the C function for `request`, and returns its status. If that is 0, a callback later delivers the result.
    private func call(_ request: Request, at path: UnsafePointer<CChar>, on pointer: OpaquePointer, _ id: RequestID)
        -> Int32
    {
        let context = UnsafeRawPointer(bitPattern: UInt(id.key))
        switch request {
        case .create(_, let data, let mode, let acl):
            return data.withCBytes { bytes, count in
                acl.withCVector { acl in
                    c.zoo_acreate2_ttl(
                        pointer, path, bytes, count, acl, mode.flags(c), mode.timeToLive,
                        Callbacks.created, context)
                }
            }
        case .delete(_, let version):
            return c.zoo_adelete(pointer, path, version ?? CClient.anyVersion, Callbacks.done, context)
        case .get(_, let watch):
            return c.zoo_awget(
                pointer, path, watcher(watch), watchContext(watch, .data), Callbacks.data, context)
        case .set(_, let data, let version):
            return data.withCBytes { bytes, count in
                c.zoo_aset(pointer, path, bytes, count, version ?? CClient.anyVersion, Callbacks.stat, context)
            }
        case .exists(_, let watch):
            return c.zoo_awexists(
                pointer, path, watcher(watch), watchContext(watch, .exists), Callbacks.stat, context)
        case .children(_, let watch):
            return c.zoo_awget_children2(
                pointer, path, watcher(watch), watchContext(watch, .children), Callbacks.children, context)
        case .getACL:
            return c.zoo_aget_acl(pointer, path, Callbacks.acl, context)
        case .setACL(_, let acl, let version):
            return acl.withCVector { acl in
                c.zoo_aset_acl(
                    pointer, path, version ?? CClient.anyVersion, UnsafeMutablePointer(mutating: acl), Callbacks.done,
                    context)
            }
        case .sync:
            return c.zoo_async(pointer, path, Callbacks.synced, context)
        case .removeWatches(_, let type):
            let isLocal: Int32 = 0
            return czk_remove_all_watches(
                c, pointer, path, type == .children ? ZWATCHTYPE_CHILD : ZWATCHTYPE_DATA, isLocal, Callbacks.done,
                context)
        case .authenticate(let credential):
            let status = credential.data.withCBytes { bytes, count in
                c.zoo_add_auth(pointer, credential.scheme, bytes, count, Callbacks.done, context)
            }
            // Only Debian's build sends the credential by itself (ZOOKEEPER-770).
            wakeSender()
            // The connection was lost. The C client keeps the credential and completes the request after it reconnects.
            return status == ZMARSHALLINGERROR.rawValue ? ZOK.rawValue : status
        case .commit(let operations):
            let buffer = TransactionBuffer(operations, beneath: endpoint.chroot, for: c)
            // The C client writes the results to the buffer, which must therefore exist until the callback.
            inbox.transactions.withLock { $0[id.key] = buffer }
            let status = c.zoo_amulti(
                pointer, Int32(operations.count), buffer.operations, buffer.results, Callbacks.committed, context)
            if status != 0 { inbox.transactions.withLock { $0[id.key] = nil } }
            return status
        }
    }

    private func watcher(_ watch: WatchID?) -> watcher_fn? {
        watch == nil ? nil : Callbacks.watch
    }

    private func watchContext(_ watch: WatchID?, _ list: WatchTable.List) -> UnsafeMutableRawPointer? {
        watch.flatMap { UnsafeMutableRawPointer(bitPattern: UInt(WatchContext($0, in: list).number)) }
    }
}

extension CreateMode {
    func flags(_ c: czk_client) -> Int32 {
        switch self {
        case .persistent: c.ZOO_PERSISTENT
        case .persistentSequential: c.ZOO_PERSISTENT_SEQUENTIAL
        case .ephemeral: c.ZOO_EPHEMERAL
        case .ephemeralSequential: c.ZOO_EPHEMERAL_SEQUENTIAL
        case .container: c.ZOO_CONTAINER
        case .persistentWithTTL: c.ZOO_PERSISTENT_WITH_TTL
        case .persistentSequentialWithTTL: c.ZOO_PERSISTENT_SEQUENTIAL_WITH_TTL
        }
    }

    /// The time to live in milliseconds, or -1 for modes that have none.
    var timeToLive: Int64 {
        switch self {
        case .persistentWithTTL(let duration), .persistentSequentialWithTTL(let duration): duration.milliseconds
        default: -1
        }
    }
}

extension [UInt8] {
    func withCBytes<R>(_ body: (UnsafePointer<CChar>?, Int32) -> R) -> R {
        withUnsafeBytes { body($0.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(count)) }
    }
}
#endif
