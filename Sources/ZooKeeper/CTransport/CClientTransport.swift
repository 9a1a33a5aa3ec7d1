#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import _ZooKeeperMutex

/// The transport that uses ZooKeeper's C client. It owns one `zhandle_t`.
///
/// The C client's single-threaded build does no work on its own. A request is sent on the thread that submits it, and
/// the event loop drives everything else through ``processIO(_:_:)``. The multi-threaded build performs its own I/O;
/// see `CClientTransport+Threads.swift` for the differences. With either build, events are buffered in an ``Inbox`` and
/// delivered only by the event loop. They therefore arrive in order, and never while a caller holds a mutex.
///
/// The C client never chooses a server. The transport opens each connection, and lends it the socket.
final class CClientTransport: NetworkTransport {
    struct Handle {
        var pointer: OpaquePointer?
        var session: Session?
        /// Whether the transport is closing and rejects further requests.
        var isClosing = false
        /// This transport's number in the event loop.
        var loopNumber: UInt32?
        /// The sockets that are connecting, by the number of their attempt.
        var dials: [UInt32: (attempt: ConnectionPolicy.Attempt, socket: StreamSocket)] = [:]
        var link: Link?
        /// The descriptor that the single-threaded build has borrowed, or -1.
        var socket: Int32 = -1
        /// The number of that socket's attempt, which distinguishes it from earlier ones.
        var connection: UInt32 = 0
        var sendOrder = SendOrder()
    }

    /// The C client's handle and the associated state. Every C call that uses the handle is made under this lock,
    /// except for the one that closes it.
    ///
    /// The lock does not protect the two things that all handles share. One is a counter, whose order matters only
    /// within a handle. The other is the buffer for log lines. The single-threaded build assumes that the process has
    /// only one thread, so lines that are logged concurrently may be garbled.
    let handle = Locked(Handle())
    /// Acquire this lock after `handle`.
    let policy: Locked<ConnectionPolicy>
    let inbox: Inbox
    let endpoint: Endpoint
    let client: CClient
    var c: czk_client { client.c }
    var log: LogSink { inbox.log }
    /// Set if the connections use TLS or SASL.
    let gateway: Gateway?

    /// The servers to connect to and, optionally, the session to resume.
    struct Endpoint: Sendable {
        var policy: ConnectionPolicy
        var chroot = Chroot()
        /// An existing session to take over, or `nil` to start a new one.
        var identity: SessionIdentity?
        var security: Gateway.Security?
    }

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(_ endpoint: Endpoint, log: LogSink) throws(ZooKeeperError) {
        self.endpoint = endpoint
        client = try CClient.opened()
        gateway = endpoint.security.map(Gateway.init)
        inbox = Inbox(client: client, chroot: endpoint.chroot, log: log)
        policy = Locked(endpoint.policy)
        LogRouter.shared.add(log)
    }

    /// The identity of the session, or `nil` before the first connection and after the handle is closed.
    var identity: SessionIdentity? {
        handle.withLock { handle in
            guard let clientID = handle.pointer.flatMap({ c.zoo_client_id($0)?.pointee }), clientID.client_id != 0
            else { return nil }
            return SessionIdentity(id: clientID.client_id, password: withUnsafeBytes(of: clientID.passwd) { Array($0) })
        }
    }

    /// Closes the handle, which can block for up to 6.5 s. Call this once, on a dedicated thread.
    func close() {
        let socketOfFinalRequest = handle.withLock { handle -> Int32? in
            handle.isClosing = true
            handle.dials = [:]
            guard let pointer = handle.pointer else { return nil }
            let isSent = sendFinalRequest(pointer)
            return isSent ? handle.socket : nil
        }
        if let socketOfFinalRequest {
            Outbox.send(socketOfFinalRequest)
            waitForFinalResponse()
        }
        let (pointer, link, loop, session) = handle.withLock { handle in
            // Uncork the socket, so that the final packet is sent immediately.
            if handle.socket >= 0 { SocketOptions.setCorked(false, on: handle.socket) }
            defer { handle = Handle(isClosing: true) }
            return (handle.pointer, handle.link, handle.loopNumber, handle.session)
        }
        inbox.loan.end()
        // Close outside the lock, because the call waits for the server. No other thread can reach the handle now.
        if let pointer { closeSession(pointer, over: link?.lent) }
        if let loop { EventLoop.shared.remove(loop) }
        // Discard the remaining events, because the session notified its callers when it ended. Leave the events that
        // the event loop is currently delivering, which only the loop may access.
        inbox.drainMailbox()
        inbox.content.pointee.events = []
        inbox.transactions.withLock { $0 = [:] }
        inbox.alarm.close()
        LogRouter.shared.remove(inbox.log)
        // The handle may have been the session's last owner. Release the session only now, and not under the lock.
        withExtendedLifetime(session) {}
    }

    /// Sends the close request if there is a connection, and waits until the server has executed it.
    ///
    /// The C client takes any incoming data, such as a watch event, for the response. Closing the socket then would reset
    /// the connection, and the server could miss the request. So this method reads on until the server closes its end.
    private func closeSession(_ pointer: OpaquePointer, over socket: StreamSocket?) {
        let isConnected = c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
        let start = Uptime.now
        inbox.collect { _ = c.zookeeper_close(pointer) }
        guard let socket else { return }
        defer { socket.shutDown() }
        guard isConnected else { return }
        // These are the C client's own limits.
        let silenceLimit: Duration = .milliseconds(1500)
        let end = start + .milliseconds(4500)
        var deadline = start + silenceLimit
        while (try? socket.wait(forWriting: false, until: deadline, whileOpen: nil)) != nil,
            (try? socket.receive()) != nil
        {
            deadline = min(.now + silenceLimit, end)
        }
    }

    /// Waits one second for the response to the final request, and one more if earlier responses have arrived meanwhile.
    /// A longer wait would not leave the C client its own 4.5 s within the seven seconds that `close()` may take.
    private func waitForFinalResponse() {
        let pendingBefore = handle.withLock { _ in inbox.content.pointee.pendingCount }
        let hasArrived = inbox.finalResponse.waitForOpening(atMost: .seconds(1))
        if hasArrived { return }
        let pendingAfter = handle.withLock { _ in inbox.content.pointee.pendingCount }
        if pendingAfter < pendingBefore { inbox.finalResponse.wait(atMost: .seconds(1)) }
    }

    /// Sends a final request, whose response shows that all earlier requests have completed.
    ///
    /// The multi-threaded build never frees the requests that are in flight when its handle is closed. The wait also gives
    /// a busy server more time to reach the close request.
    private func sendFinalRequest(_ pointer: OpaquePointer) -> Bool {
        c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
            && inbox.collect { c.zoo_awexists(pointer, "/", nil, nil, Callbacks.finalResponse, nil) } == ZOK.rawValue
    }
}
#endif
