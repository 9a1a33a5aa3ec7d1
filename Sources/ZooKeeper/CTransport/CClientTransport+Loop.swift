#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import Locking

/// Drives the C client from the event loop.
extension CClientTransport {
    /// The delay after a failed connection attempt. Without it, the C client would retry immediately until it had tried
    /// every server several times.
    static let reconnectDelay = Duration.milliseconds(40)

    /// The state of a handle after a failed connection attempt or a lost connection. The C header has no name for it.
    static let failedState: Int32 = 0

    /// The maximum number of packets to read for one session before the event loop serves the others.
    private static let maxPacketsPerIteration = 64

    /// Reads incoming packets, sends pending data, connects or pings as needed, and delivers the resulting events to
    /// the session. Only the event loop may call this.
    ///
    /// - Returns: `true` if no data is left to read.
    func processIO(_ readiness: EventLoop.Readiness, _ source: EventLoop.Source) -> Bool {
        if client.isThreaded {
            if let session = collectPostedEvents() { deliver(session) }
            return true
        }
        var readiness = readiness
        for _ in 0..<Self.maxPacketsPerIteration {
            // Deliver the events after each packet, because a task may be waiting for them.
            let (session, isDone, socket) = handle.withLock { [readiness] in processPacket(&$0, readiness, source) }
            // Flush a ping or the remainder of a request.
            Outbox.send(socket)
            if let session { deliver(session) }
            if isDone { return true }
            readiness = .read
        }
        return false
    }

    /// Processes at most one incoming packet.
    ///
    /// - Returns: The session to notify, whether no data is left to read, and the socket that may need flushing.
    private func processPacket(
        _ handle: inout Handle, _ readiness: EventLoop.Readiness, _ source: EventLoop.Source
    ) -> (Session?, Bool, Int32) {
        if readiness.contains(.wakeup) { handle.wakeupDeadline = nil }
        // Ignore readiness events from an earlier connection.
        guard let pointer = handle.pointer, source.connection == 0 || source.connection == handle.connection else {
            return (nil, true, -1)
        }
        let isDone = inbox.collect {
            handleSilentDisconnect(pointer)
            if handle.isSuspended, handle.socket >= 0 { SocketOptions.shutDown(handle.socket) }
            let wasConnected = c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
            let isDone = process(pointer, readiness)
            let state = c.zoo_state(pointer)
            if !wasConnected, state == Self.failedState, !readiness.contains(.wakeup) {
                handle.socket = -1
                scheduleWakeup(after: Self.reconnectDelay, &handle)
            } else if !wasConnected || state != c.ZOO_CONNECTED_STATE || readiness.contains(.wakeup) {
                // An established connection skips this call, because it needs only reads until its timer fires.
                prepare(pointer, &handle)
            }
            if !wasConnected, state == c.ZOO_CONNECTED_STATE { applyUserTimeout(pointer, handle) }
            if !handle.isClosing, !handle.sendOrder.queued.isEmpty {
                sendQueuedRequests(pointer, &handle)
                if hasClosedSilently(pointer) { scheduleWakeup(after: .zero, &handle) }
            }
            return isDone
        }
        swap(&inbox.content.pointee.events, &inbox.content.pointee.delivering)
        return (inbox.content.pointee.delivering.isEmpty ? nil : handle.session, isDone, handle.socket)
    }

    private func deliver(_ session: Session) {
        // Avoid copying the array in the common case of a single event.
        if inbox.content.pointee.delivering.count == 1, let event = inbox.content.pointee.delivering.popLast() {
            return deliver(event, session)
        }
        for event in inbox.content.pointee.delivering { deliver(event, session) }
        // A lost connection can produce a very large number of events. Free their storage in that case.
        inbox.content.pointee.delivering.removeAll(
            keepingCapacity: inbox.content.pointee.delivering.count <= Self.maxPacketsPerIteration)
    }

    private func deliver(_ event: Inbox.Event, _ session: Session) {
        switch event {
        case .completed(let id, let result): session.complete(id, result)
        case .fired(let id, let kind): session.fired(id, kind)
        case .firedAt(let path, let list, let kind): session.fired(path, in: list, kind)
        case .linkChanged(let change): session.connectionChanged(change)
        }
    }

    /// Lets the C client read from and write to its socket.
    ///
    /// - Returns: `true` if no data is left to read.
    private func process(_ pointer: OpaquePointer, _ readiness: EventLoop.Readiness) -> Bool {
        var events = readiness
        switch c.zoo_state(pointer) {
        case c.ZOO_CONNECTED_STATE:
            // Read even if only the timer has fired, which is the first event after the process resumes from a pause,
            // so that packets received in the meantime count as on time. Also write, because the C client restores its
            // watches at the end of the handshake and would otherwise wait until the socket is ready again.
            events = [.read, .write]
        case c.ZOO_ASSOCIATING_STATE:
            events.insert(.read)
        default:
            // The socket is not readable yet, and the C client would treat a read attempt as a failure.
            if !events.contains(.write) { return true }
        }
        let interest =
            (events.contains(.read) ? c.ZOOKEEPER_READ : 0) | (events.contains(.write) ? c.ZOOKEEPER_WRITE : 0)
        return c.zookeeper_process(pointer, interest) != ZOK.rawValue
    }

    /// Lets the C client connect, send a ping or close an unresponsive connection, as needed. Then registers the socket
    /// and the timeout that the C client wants to wait for.
    private func prepare(_ pointer: OpaquePointer, _ handle: inout Handle) {
        // This client never requests a read-only connection, so a peer that grants one is not a ZooKeeper server, and
        // the session is about to be notified. In that state the C client would probe for another server here, and
        // block while it waits for a response.
        guard c.is_unrecoverable(pointer) == 0, c.zoo_state(pointer) != c.ZOO_READONLY_STATE, !handle.isSuspended,
            let loop = handle.loop
        else {
            handle.socket = -1
            return
        }
        var (socket, interest, wait) = (Int32(-1), Int32(0), timeval())
        let wasConnected = c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
        let succeeded = c.zookeeper_interest(pointer, &socket, &interest, &wait) == ZOK.rawValue
        // When the C client abandons a connection, it still returns the socket that it has just closed.
        handle.socket = succeeded ? socket : -1
        if handle.socket >= 0, c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE {
            if let gateway, !StreamSocket.isIntercepted(socket) { intercept(socket, with: gateway, pointer) }
            // This may be a new socket, even if it reuses the previous descriptor number.
            let next = EventLoop.Source(transport: loop.number, connection: max(1, handle.connection &+ 1))
            switch EventLoop.shared.register(socket, as: next) {
            case .added:
                handle.connection = next.connection
                handle.connectTimeoutPolicy.attemptStart = .now
                // Debian's library lets child processes inherit the socket, which would keep the connection open after
                // this process closes it.
                SocketOptions.setCloseOnExec(on: socket)
                // See `Outbox`.
                SocketOptions.setCorked(true, on: socket)
            case .alreadyRegistered:
                if c.zoo_state(pointer) == c.ZOO_ASSOCIATING_STATE { Self.growSendBuffer(of: socket) }
            // The event loop cannot monitor this socket. Shut it down, so that the C client reconnects when the timer
            // fires.
            case .failed: SocketOptions.shutDown(socket)
            }
        }
        var pause = Duration.seconds(wait.tv_sec) + .microseconds(wait.tv_usec)
        if let remaining = enforceConnectTimeout(pointer, &handle) { pause = min(pause, remaining) }
        // After the last server in its list, the C client pauses for 1/60 of the session timeout, up to 10 s. Cap that
        // pause at 1 s.
        if succeeded, handle.socket < 0 { pause = min(pause, .seconds(1)) }
        // After a failure, the C client may request no delay, however often it has failed. Enforce one, unless an
        // established connection was just lost.
        scheduleWakeup(
            after: succeeded ? pause : max(pause, wasConnected ? .milliseconds(1) : Self.reconnectDelay), &handle)
    }

    /// Passes a new socket to the gateway. If that fails, shuts the socket down so that nothing is sent in clear text.
    private func intercept(_ socket: Int32, with gateway: Gateway, _ pointer: OpaquePointer) {
        // In any later state, the C client would already have sent its handshake. That requires a non-blocking `connect`
        // to complete immediately, which Linux never does.
        let isUnused = c.zoo_state(pointer) == c.ZOO_CONNECTING_STATE
        let timeout = Duration.milliseconds(Int64(c.zoo_recv_timeout(pointer)))
        inbox.content.pointee.gatewayServer = isUnused ? gateway.intercept(socket, for: self, timeout: timeout) : nil
        if inbox.content.pointee.gatewayServer == nil { SocketOptions.shutDown(socket) }
    }

    /// Makes the kernel close the connection if the server's machine does not acknowledge data within 1/8 of the
    /// session timeout. The C client waits longer for a response, so locks would be lost even though another server is
    /// available.
    func applyUserTimeout(_ pointer: OpaquePointer, _ handle: Handle) {
        // With a single server there is no alternative to fail over to. Zero selects the system's default.
        let limit =
            serverCount(at: handle.hosts.addresses + handle.deferredHosts) > 1 ? c.zoo_recv_timeout(pointer) / 8 : 0
        if client.isThreaded {
            inbox.threadedSocket.withLock {
                if let socket = $0 { SocketOptions.setUserTimeout(milliseconds: limit, on: socket) }
            }
        } else if let socket = gateway?.outerSocket {
            withExtendedLifetime(socket) { SocketOptions.setUserTimeout(milliseconds: limit, on: socket.descriptor) }
        } else if handle.socket >= 0 {
            SocketOptions.setUserTimeout(milliseconds: limit, on: handle.socket)
        }
    }

    /// Reports a disconnect that the C client did not report, and fails the requests that were in flight.
    ///
    /// The C client (3.8.0) silently closes the connection if it cannot send a request or is given different servers.
    /// Requests sent on that connection would stay pending until a mismatched response arrives on the next one.
    private func handleSilentDisconnect(_ pointer: OpaquePointer) {
        guard hasClosedSilently(pointer) else { return }
        reportLoss()
        if inbox.content.pointee.pendingCount > 0 { failAttempt(pointer) }
    }

    private func reportLoss() {
        inbox.content.pointee.isConnected = false
        inbox.content.pointee.events.append(.linkChanged(.disconnected))
    }

    /// Starts a connection attempt and makes it fail.
    ///
    /// When an attempt fails, the C client also fails the requests from the lost connection and discards unsent data.
    private func failAttempt(_ pointer: OpaquePointer) {
        var (socket, interest, wait) = (Int32(-1), Int32(0), timeval())
        // The first call may only end the pause that follows the last server in the list.
        for _ in 0..<2 where socket < 0 {
            guard c.zookeeper_interest(pointer, &socket, &interest, &wait) == ZOK.rawValue else { return }
        }
        guard socket >= 0 else { return }
        SocketOptions.shutDown(socket)
        _ = c.zookeeper_process(pointer, c.ZOOKEEPER_READ)
    }

    /// Makes the C client try ``unreachableHost``, which must be its only address, so that it forgets the server of its
    /// last connection.
    func forgetLastServer(_ pointer: OpaquePointer) {
        if hasClosedSilently(pointer) { reportLoss() }
        failAttempt(pointer)
    }

    /// Whether the C client has closed the connection without reporting it.
    private func hasClosedSilently(_ pointer: OpaquePointer) -> Bool {
        inbox.content.pointee.isConnected && c.zoo_state(pointer) == c.ZOO_NOTCONNECTED_STATE
    }

    /// Makes the event loop call ``processIO(_:_:)`` after `delay`, unless an earlier call is already scheduled.
    func scheduleWakeup(after delay: Duration, _ handle: inout Handle) {
        guard !client.isThreaded, let loop = handle.loop else { return }
        let due = Uptime.now + delay
        if let alarm = handle.wakeupDeadline, alarm <= due { return }
        handle.wakeupDeadline = due
        loop.wakeup.arm(after: delay)
    }

    /// Enlarges the send buffer of `socket` to hold everything that the C client sends at the start of a connection.
    ///
    /// After a reconnect, the C client (3.8.0) sends one packet with all watches, and one for each credential. It
    /// queues a credential ahead of any unsent data. The second credential would therefore land in the middle of a
    /// partly sent packet, and the server would close the connection every time.
    static func growSendBuffer(of socket: Int32) {
        SocketOptions.growSendBuffer(to: Int32(2 * WatchTable.byteBudget), on: socket)
    }
}
#endif
