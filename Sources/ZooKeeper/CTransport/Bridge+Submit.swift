internal import CZooKeeper
import Glibc
import Locking

extension Bridge {
    /// Makes the C client send a request, on this thread. The answer arrives through ``Session/complete(_:_:)``.
    ///
    /// - Returns: the reason why the request was not accepted, or `nil` if it was.
    func submit(_ request: Request, _ id: RequestID) -> Refusal? {
        let (status, socket) = handle.withLock { handle -> (Int32, Int32) in
            guard let pointer = handle.pointer, !handle.isClosing else { return (ZCLOSING.rawValue, -1) }
            if case .authenticate = request { askFirst(pointer) }
            let isAdmitted = handle.order.admits(request, id, unanswered: inbox.content.pointee.unanswered)
            let status = isAdmitted ? inbox.collect { hand(request, to: pointer, id) } : 0
            guard c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE else {
                // The connection may have been lost because of this very request; see `admitLoss`.
                ring(after: .zero, &handle)
                return (status, -1)
            }
            return (status, handle.socket)
        }
        if socket >= 0 { Outbox.send(socket) }
        return status == 0 ? nil : Refusal(submitStatus: status)
    }

    /// Sends the requests that had to wait for the answers to others; see ``SendOrder``. Call this within
    /// ``Inbox/collect(_:)``.
    func goOn(_ pointer: OpaquePointer, _ handle: inout Handle) {
        // Between two attempts to connect, the C client accepts nothing.
        while c.zoo_state(pointer) != Self.failedState,
            let (request, id) = handle.order.next(unanswered: inbox.content.pointee.unanswered)
        {
            guard hand(request, to: pointer, id) != 0 else { continue }
            // Either the connection was lost in the meantime, or the session has ended, which is reported anyway.
            let refusal = Refusal(code: .connectionLost, mayBeExecuted: false)
            inbox.content.pointee.notices.append(.answered(id, .failure(refusal)))
        }
    }

    /// Makes a request ahead of a credential, if this is not the first connection.
    ///
    /// On a new connection, the C client sets its watches again, with a packet that may take long to send and has no
    /// answer of its own. The answer to this request shows that the packet was sent.
    private func askFirst(_ pointer: OpaquePointer) {
        guard inbox.content.pointee.isResumed else { return }
        inbox.content.pointee.isResumed = false
        let nobody = UnsafeRawPointer(bitPattern: UInt(RequestID.nobody.key))
        let status = inbox.collect { c.zoo_awexists(pointer, "/", nil, nil, Callbacks.stat, nobody) }
        if status == 0 { inbox.content.pointee.unanswered += 1 }
    }

    func dropWatches(_ watches: [SetWatch]) -> Bool {
        // The other build's own threads use the same tables, without a lock in 3.8.0.
        guard !client.isThreaded else { return false }
        return handle.withLock { handle in
            guard let pointer = handle.pointer, !handle.isClosing else { return false }
            inbox.collect {
                for watch in watches {
                    countRequest(pointer)
                    // The server is not told. Its event comes to nothing if the znode changes after all.
                    _ = c.zoo_aremove_watches(
                        pointer, endpoint.chroot.full(watch.path),
                        watch.list == .children ? ZWATCHTYPE_CHILD : ZWATCHTYPE_DATA, Callbacks.watch,
                        context(watch.id, watch.list), 1, nil, nil)
                }
            }
            return true
        }
    }

    /// Skips the numbers that no request may have; see ``RequestNumbers``.
    private func countRequest(_ pointer: OpaquePointer) {
        for _ in 0..<RequestNumbers.count() { _ = c.zoo_adelete(pointer, "no path", -1, Callbacks.done, nil) }
    }

    private func hand(_ request: Request, to pointer: OpaquePointer, _ id: RequestID) -> Int32 {
        countRequest(pointer)
        let status = call(request, on: pointer, id)
        if status == 0 { inbox.content.pointee.unanswered += 1 }
        return status
    }

    private func call(_ request: Request, on pointer: OpaquePointer, _ id: RequestID) -> Int32 {
        let context = UnsafeRawPointer(bitPattern: UInt(id.key))
        let chroot = endpoint.chroot
        switch request {
        case .create(let path, let data, let mode, let acl):
            return data.withCBytes { bytes, count in
                acl.withCVector { acl in
                    c.zoo_acreate2_ttl(
                        pointer, chroot.full(path), bytes, count, acl, mode.flags(c), mode.timeToLive,
                        Callbacks.created, context)
                }
            }
        case .delete(let path, let version):
            return c.zoo_adelete(pointer, chroot.full(path), version ?? -1, Callbacks.done, context)
        case .get(let path, let watch):
            return c.zoo_awget(
                pointer, chroot.full(path), watcher(watch), self.context(watch, .data), Callbacks.data, context)
        case .set(let path, let data, let version):
            return data.withCBytes { bytes, count in
                c.zoo_aset(pointer, chroot.full(path), bytes, count, version ?? -1, Callbacks.stat, context)
            }
        case .exists(let path, let watch):
            return c.zoo_awexists(
                pointer, chroot.full(path), watcher(watch), self.context(watch, .exists), Callbacks.stat, context)
        case .children(let path, let watch):
            return c.zoo_awget_children2(
                pointer, chroot.full(path), watcher(watch), self.context(watch, .children), Callbacks.children, context)
        case .getACL(let path):
            return c.zoo_aget_acl(pointer, chroot.full(path), Callbacks.acl, context)
        case .setACL(let path, let acl, let version):
            return acl.withCVector { acl in
                c.zoo_aset_acl(
                    pointer, chroot.full(path), version ?? -1, UnsafeMutablePointer(mutating: acl), Callbacks.done,
                    context)
            }
        case .sync(let path):
            return c.zoo_async(pointer, chroot.full(path), Callbacks.synced, context)
        case .authenticate(let credential):
            let status = credential.data.withCBytes { bytes, count in
                c.zoo_add_auth(pointer, credential.scheme, bytes, count, Callbacks.done, context)
            }
            // The connection was lost. The C client keeps the credential, and answers when it has another one.
            return status == ZMARSHALLINGERROR.rawValue ? ZOK.rawValue : status
        case .commit(let operations):
            let buffer = TransactionBuffer(operations, beneath: chroot, for: c)
            inbox.transactions.withLock { $0[id.key] = buffer }
            let status = unlessOver(pointer) {
                c.zoo_amulti(
                    pointer, Int32(operations.count), buffer.operations, buffer.results, Callbacks.committed, context)
            }
            if status != 0 { inbox.transactions.withLock { $0[id.key] = nil } }
            return status
        }
    }

    /// Calls `commit` unless the session has ended. If it has, `zoo_amulti` of 3.8.0 would free paths that it never
    /// allocated, from the second operation on.
    private func unlessOver(_ pointer: OpaquePointer, _ commit: () -> Int32) -> Int32 {
        guard c.is_unrecoverable(pointer) == 0 else { return ZINVALIDSTATE.rawValue }
        return client.isThreaded ? whileConnected(pointer, commit) : commit()
    }

    private func watcher(_ watch: WatchID?) -> watcher_fn? {
        watch == nil ? nil : Callbacks.watch
    }

    private func context(_ watch: WatchID?, _ list: WatchTable.List) -> UnsafeMutableRawPointer? {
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

    /// The time to live in milliseconds; -1 for modes that have none.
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

extension [ACL] {
    /// Calls `body` with the list in C's form, which is valid only during the call.
    func withCVector<R>(_ body: (UnsafePointer<ACL_vector>?) -> R) -> R {
        let vector = self == [.open] ? ACLVector.open : ACLVector(self)
        return withExtendedLifetime(vector) { withUnsafePointer(to: vector.vector, body) }
    }
}

/// A list of access rights in memory that C can read.
///
/// `@unchecked Sendable`: the memory is never changed.
final class ACLVector: @unchecked Sendable {
    /// The list that most znodes have.
    static let open = ACLVector([.open])

    let vector: ACL_vector

    init(_ entries: [ACL]) {
        let data = UnsafeMutablePointer<CZooKeeper.ACL>.allocate(capacity: entries.count)
        for (index, entry) in entries.enumerated() {
            let id = Id(scheme: strdup(entry.scheme), id: strdup(entry.id))
            (data + index).initialize(to: CZooKeeper.ACL(perms: entry.permissions.rawValue, id: id))
        }
        vector = ACL_vector(count: Int32(entries.count), data: data)
    }

    deinit {
        guard let data = vector.data else { return }
        for index in 0..<Int(vector.count) {
            free(data[index].id.scheme)
            free(data[index].id.id)
        }
        data.deallocate()
    }
}
