internal import CZooKeeper
import Glibc
import Locking

/// The transport over the C client, which owns one `zhandle_t`.
///
/// The C client's single-threaded build does nothing by itself. Requests are sent on the thread that makes them, and
/// the event loop makes the C client do everything else (``attend(_:_:)``). The multi-threaded build does its own input
/// and output; `Bridge+Threads.swift` has the differences. With either build, news is kept in an ``Inbox`` and passed
/// on only by the event loop. So all of it arrives in order, and never while a caller holds a lock.
final class Bridge: Transport {
    struct Handle {
        var pointer: OpaquePointer?
        /// The session that receives the news.
        var session: Session?
        /// Whether further requests are refused.
        var isClosing = false
        /// The addresses that the C client was given last, and the length of the list that was made from them.
        var hosts = (addresses: [String](), count: 0)
        /// The addresses that were found during this connection; see ``addHosts(_:)``.
        var spareHosts: [String] = []
        /// The number by which the event loop knows this bridge, and the *bell*, a descriptor that makes the loop call
        /// it: a `timerfd`, or an `eventfd` for news from the C client's own threads.
        var loop: (number: UInt32, bell: Int32)?
        /// The instant at which the timer is due.
        var alarm: Uptime?
        /// The socket of the connection as of the event loop's last call; -1 for none, or since the servers changed.
        var socket: Int32 = -1
        /// The number of the connection, which distinguishes its socket from earlier ones.
        var connection: UInt32 = 0
        var patience = Patience()
        /// Whether a timer will look at what the C client's own thread does; see ``watchAttempts(_:)``.
        var isWatched = false
        var order = SendOrder()
        /// The number of callers of ``sendAway()`` that have not called ``callBack()`` yet.
        var absences = 0
        var isSentAway: Bool { absences > 0 }
        /// The addresses to return to after that, if the C client was given another one.
        var home: [String]?
    }

    /// The C client's handle and its state. Every call that uses the handle is made under this lock, except the one
    /// that closes it.
    ///
    /// The lock does not protect what all handles share: a counter, of which only the order within a handle matters,
    /// and the buffer for log lines. The single-threaded build expects one thread in the whole process, so two lines
    /// that are written at the same moment may be mixed up.
    let handle = Locked(Handle())
    let inbox: Inbox
    let endpoint: Endpoint
    let client: CClient
    var c: czk_client { client.c }

    /// The servers to connect to, and the session to continue.
    struct Endpoint: Sendable {
        /// Numeric addresses. The C client would block while it resolves host names.
        var hosts: [String]
        var chroot = Chroot()
        /// An existing session to take over; `nil` for a new one.
        var identity: Identity?
    }

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(_ endpoint: Endpoint, log: LogOutlet) throws(ZooKeeperError) {
        self.endpoint = endpoint
        client = try CClient.opened()
        inbox = Inbox(client: client, chroot: endpoint.chroot, log: log)
        inbox.failures.track(endpoint.hosts)
        LogRouter.shared.add(log)
    }

    /// The session of this handle; `nil` before the first connection and after the handle is closed.
    var identity: Identity? {
        handle.withLock { handle in
            guard let clientID = handle.pointer.flatMap({ c.zoo_client_id($0)?.pointee }), clientID.client_id != 0
            else { return nil }
            return Identity(clientID: clientID)
        }
    }

    /// Whether there is certainly no connection. The handshake begins with the state "associating".
    ///
    /// The timer thread uses this. It has to end leases in time, so it does not wait for other threads that are inside
    /// the C client, and gets `false` instead.
    var hasNoConnection: Bool {
        handle.withLockIfAvailable { handle in
            guard let state = handle.pointer.map({ c.zoo_state($0) }) else { return false }
            return state != c.ZOO_ASSOCIATING_STATE && state != c.ZOO_CONNECTED_STATE && state != c.ZOO_READONLY_STATE
        } ?? false
    }

    /// Closes the handle, which takes up to six seconds. Call this once, on a thread of its own.
    func close() {
        let socket = handle.withLock { handle in
            handle.isClosing = true
            return handle.pointer.flatMap { askLast($0) ? handle.socket : nil }
        }
        if let socket {
            Outbox.send(socket)
            inbox.lastAnswer.wait(atMost: .seconds(1))
        }
        let (pointer, loop, session) = handle.withLock { handle in
            // Makes the last packet leave at once.
            if handle.socket >= 0 { Self.setOption(TCP_CORK, 0, of: handle.socket) }
            defer { (handle.pointer, handle.loop, handle.session) = (nil, nil, nil) }
            return (handle.pointer, handle.loop, handle.session)
        }
        if let loop { EventLoop.shared.remove(loop.number) }
        // Called outside the lock, since this waits for the server. Only this thread still has the handle.
        if let pointer { inbox.collect { _ = c.zookeeper_close(pointer) } }
        // The remaining news is dropped, since the session told everybody when it ended. The notices that the event
        // loop is passing on at this moment belong to the loop.
        inbox.openMail()
        inbox.content.pointee.notices = []
        inbox.transactions.withLock { $0 = [:] }
        if let loop { Glibc.close(loop.bell) }
        LogRouter.shared.remove(inbox.log)
        withExtendedLifetime(session) {}
    }

    /// Makes a last request, whose answer shows that all others have been answered.
    ///
    /// When it closes a session, the C client takes the next answer for the one to its request to close, and drops the
    /// connection with all other answers unread. The server's side is then reset and may never read that request, so
    /// the session and its ephemeral znodes stay for a whole session timeout (seen with a few hundred requests under
    /// way). Answers come in order, so there are no others after this one.
    private func askLast(_ pointer: OpaquePointer) -> Bool {
        c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
            && inbox.collect { c.zoo_awexists(pointer, "/", nil, nil, Callbacks.last, nil) } == ZOK.rawValue
    }
}
