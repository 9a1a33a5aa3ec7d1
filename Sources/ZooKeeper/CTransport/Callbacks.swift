#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

/// The functions that the C client calls. They copy its data into the transport's ``Inbox``.
enum Callbacks {
    static let session: watcher_fn = { handle, type, state, _, _ in
        guard let inbox = Inbox.current, type == inbox.client.c.ZOO_SESSION_EVENT else { return }
        inbox.receive(.linkChanged(change(handle, state, inbox)))
    }

    private static func change(_ handle: OpaquePointer?, _ state: Int32, _ inbox: Inbox) -> Session.ConnectionChange {
        let c = inbox.client.c
        return switch state {
        case c.ZOO_CONNECTED_STATE:
            .connected(
                sessionID: c.zoo_client_id(handle)?.pointee.client_id ?? 0,
                timeout: .milliseconds(Int64(c.zoo_recv_timeout(handle))),
                server: nil)
        case c.ZOO_EXPIRED_SESSION_STATE: .expired
        case c.ZOO_AUTH_FAILED_STATE: .authenticationFailed
        case c.ZOO_READONLY_STATE: .readOnly
        // The state is 0 after a disconnect, before the next attempt.
        case c.ZOO_CONNECTING_STATE, c.ZOO_ASSOCIATING_STATE, c.ZOO_NOTCONNECTED_STATE, 0: .disconnected
        default: .other(state)
        }
    }

    /// Receives watch events. The C client also sends session events to every watch. Those are ignored here, because
    /// ``session`` receives them too.
    static let watch: watcher_fn = { _, type, _, path, context in
        guard let inbox = Inbox.current, type != inbox.client.c.ZOO_SESSION_EVENT else { return }
        let c = inbox.client.c
        let kind: WatchEvent.Kind =
            switch type {
            case c.ZOO_CREATED_EVENT: .created
            case c.ZOO_DELETED_EVENT: .deleted
            case c.ZOO_CHANGED_EVENT: .dataChanged
            case c.ZOO_CHILD_EVENT: .childrenChanged
            default: .other(type)
            }
        switch WatchContext(number: key(context)) {
        case .key(let key): inbox.receive(.fired(WatchID(key: key), kind))
        case .path(let list):
            inbox.receive(.firedAt(inbox.chroot.relative(path.map { String(cString: $0) } ?? ""), list, kind))
        }
    }

    static let done: void_completion_t = { status, context in
        finish(context, status) { _ in .done }
    }

    static let stat: stat_completion_t = { status, stat, context in
        finish(context, status) { _ in .stat(Stat(stat)) }
    }

    /// Receives the response to the final request before a handle is closed.
    static let finalResponse: stat_completion_t = { _, _, _ in
        Inbox.current?.finalResponse.open()
    }

    static let data: data_completion_t = { status, bytes, count, stat, context in
        finish(context, status) { _ in .data([UInt8](bytes, count), Stat(stat)) }
    }

    static let created: string_stat_completion_t = { status, path, stat, context in
        finish(context, status) {
            .created($0.chroot.relative(path.map { String(cString: $0) } ?? ""), Stat(stat))
        }
    }

    static let children: strings_stat_completion_t = { status, names, stat, context in
        finish(context, status) { _ in .children([String](names), Stat(stat)) }
    }

    static let acl: acl_completion_t = { status, entries, stat, context in
        finish(context, status) { _ in .acl([ACL](entries), Stat(stat)) }
    }

    static let synced: string_completion_t = { status, _, context in
        finish(context, status) { _ in .done }
    }

    static let committed: void_completion_t = { status, context in
        guard let inbox = Inbox.current,
            let buffer = inbox.transactions.withLock({ $0.removeValue(forKey: key(context)) })
        else { return }
        inbox.receive(.completed(RequestID(key: key(context)), buffer.result(status)))
    }

    /// Receives a line of the C client's log.
    static let log: log_callback_fn = { line in
        // Preserve `errno`, because the C client logs a failed system call before it reads the error number.
        let number = errno
        defer { errno = number }
        guard let line, let inbox = Inbox.current else { return }
        let text = String(cString: line)
        // These lines would name the wrong server. The client logs its connections itself.
        if text.contains(CClientTransport.placeholder) { return }
        // The C client has one log level for all handles, which may be more verbose than this logger's.
        guard inbox.log.isEnabled(for: text) else { return }
        LogRouter.shared.receive(text, for: inbox.log)
    }

    private static func finish(_ context: UnsafeRawPointer?, _ status: Int32, _ reply: (Inbox) -> Reply) {
        guard let inbox = Inbox.current else { return }
        let result: Result<Reply, TransportError> =
            status == 0 ? .success(reply(inbox)) : .failure(TransportError(status: status))
        inbox.receive(.completed(RequestID(key: key(context)), result))
    }

    /// Decodes the integer that was passed to the C client as a context pointer.
    private static func key(_ context: UnsafeRawPointer?) -> UInt64 { UInt64(UInt(bitPattern: context)) }
}

extension Stat {
    fileprivate init(_ stat: UnsafePointer<CZooKeeper.Stat>?) {
        guard let stat = stat?.pointee else {
            self.init()
            return
        }
        self.init(stat)
    }

    init(_ stat: CZooKeeper.Stat) {
        self.init(
            czxid: stat.czxid, mzxid: stat.mzxid, pzxid: stat.pzxid, ctime: stat.ctime, mtime: stat.mtime,
            version: stat.version, cversion: stat.cversion, aversion: stat.aversion,
            ephemeralOwner: stat.ephemeralOwner,
            dataLength: stat.dataLength, numChildren: stat.numChildren)
    }
}

extension [UInt8] {
    /// Copies a znode's data. The C client reports a length of -1 for data that was never set.
    fileprivate init(_ bytes: UnsafePointer<CChar>?, _ count: Int32) {
        guard let bytes, count > 0 else {
            self = []
            return
        }
        self = [UInt8](UnsafeRawBufferPointer(start: bytes, count: Int(count)))
    }
}

extension [ACL] {
    fileprivate init(_ vector: UnsafePointer<ACL_vector>?) {
        self = []
        guard let vector = vector?.pointee, let entries = vector.data else { return }
        for index in 0..<Int(Swift.max(0, vector.count)) {
            let scheme = entries[index].id.scheme
            let id = entries[index].id.id
            append(
                ACL(
                    ACL.Permissions(rawValue: entries[index].perms), scheme: scheme.map { String(cString: $0) } ?? "",
                    id: id.map { String(cString: $0) } ?? ""))
        }
    }
}

extension [String] {
    fileprivate init(_ vector: UnsafePointer<String_vector>?) {
        self = []
        guard let vector = vector?.pointee, let names = vector.data else { return }
        reserveCapacity(Int(vector.count))
        for index in 0..<Int(Swift.max(0, vector.count)) {
            if let name = names[index] { append(String(cString: name)) }
        }
    }
}
#endif
