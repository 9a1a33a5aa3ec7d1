#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

/// Drives the C client from the event loop.
extension CClientTransport {
    /// The maximum number of packets to read for one session before the event loop serves the others.
    private static let maxPacketsPerIteration = 64

    /// Reads incoming packets, sends pending data, connects or pings as needed, and delivers the resulting events to
    /// the session. Only the event loop may call this.
    ///
    /// - Returns: `true` if no data is left to read.
    func processIO(_ readiness: EventLoop.Readiness, _ source: EventLoop.Source) -> Bool {
        let isAlarmDue = readiness.contains(.wakeup) && inbox.alarm.clearIfDue()
        // Check the timeouts of the connection policy after the reads below, so that a response that has already
        // arrived counts as on time.
        defer { if isAlarmDue { runPolicy() } }
        if client.isThreaded {
            // This build reads and writes on its own thread. The event loop still completes new TCP connections, passes
            // on the requests that were held back, and delivers the events.
            if let session = collectPostedEvents(source) { deliver(session) }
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
    /// - Returns: The session to notify, whether no data is left to read, and the socket that may need flushing, or
    ///   -1 if there is none.
    private func processPacket(
        _ handle: inout Handle, _ readiness: EventLoop.Readiness, _ source: EventLoop.Source
    ) -> (session: Session?, isDone: Bool, socket: Int32) {
        // Any socket other than the C client's is still connecting, or has been closed since the event.
        guard source.isWakeup || source.connection == handle.connection else {
            finishDial(source.connection, &handle)
            return (session: nil, isDone: true, socket: -1)
        }
        guard let pointer = handle.pointer, handle.socket >= 0 else { return (session: nil, isDone: true, socket: -1) }
        let isDone = inbox.collect {
            let wasConnected = c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
            // Read even if only the timer has fired, which is the first event after the process resumes from a pause.
            // Also write, because the C client would otherwise wait until the socket is ready again.
            let status = c.zookeeper_process(pointer, c.ZOOKEEPER_READ | c.ZOOKEEPER_WRITE)
            // An established connection skips this call, because it needs only reads until its timer fires.
            if !wasConnected || readiness.contains(.wakeup) { prepare(pointer) }
            if !handle.isClosing, !handle.sendOrder.queued.isEmpty { sendQueuedRequests(pointer, &handle) }
            // The status is `ZNOTHING` if there was no packet to read, and another error if the connection has failed.
            return status != ZOK.rawValue
        }
        swap(&inbox.content.pointee.events, &inbox.delivering.pointee)
        return (inbox.delivering.pointee.isEmpty ? nil : handle.session, isDone, handle.socket)
    }

    private func deliver(_ session: Session) {
        // Avoid copying the array in the common case of a single event.
        if inbox.delivering.pointee.count == 1, let event = inbox.delivering.pointee.popLast() {
            return deliver(event, session)
        }
        for event in inbox.delivering.pointee { deliver(event, session) }
        // A lost connection can produce a very large number of events. Free their storage in that case.
        inbox.delivering.pointee.removeAll(
            keepingCapacity: inbox.delivering.pointee.count <= Self.maxPacketsPerIteration)
    }

    private func deliver(_ event: Inbox.Event, _ session: Session) {
        switch event {
        case .completed(let id, let result): session.complete(id, result)
        case .fired(let id, let kind): session.fired(id, kind)
        case .firedAt(let path, let list, let kind): session.fired(path, in: list, kind)
        case .linkChanged(let change): report(change, to: session)
        }
    }

    /// Lets the C client start its handshake, send a ping or end a failed connection, as needed. Then sets the alarm to
    /// the time that it requests.
    private func prepare(_ pointer: OpaquePointer) {
        // This client never requests a read-only connection, so a peer that grants one is not a ZooKeeper server, and
        // the session is about to be notified. In that state the C client would probe for another server here, and
        // block while it waits for a response.
        guard c.is_unrecoverable(pointer) == 0, c.zoo_state(pointer) != c.ZOO_READONLY_STATE else { return }
        var socket = Int32(-1)
        var interest = Int32(0)
        var wait = timeval()
        let hadNewSocket = inbox.loan.isOffering
        guard c.zookeeper_interest(pointer, &socket, &interest, &wait) == ZOK.rawValue else { return }
        // Call again immediately if a new socket was waiting for the C client to take it. The C client may have
        // requested a pause instead, or the socket may already have reported that it is readable.
        inbox.alarm.set(to: hadNewSocket ? .now : .now + .seconds(wait.tv_sec) + .microseconds(wait.tv_usec))
    }
}
#endif
