internal import CZooKeeper
import Glibc
import Locking

/// The calls that the event loop makes to the C client.
extension Bridge {
    /// The pause after a failed attempt to connect. The C client would try again at once, until it has tried all
    /// servers several times.
    static let pause = Duration.milliseconds(40)

    /// The state of a handle whose last attempt to connect has failed, or whose connection was lost. It has no name in
    /// C.
    static let failedState: Int32 = 0

    /// The number of packets to read for one session before others have their turn.
    private static let portion = 64

    /// Reads what has arrived, sends what is left, connects, keeps the connection alive, and passes the news to the
    /// session. Only the event loop may call this.
    ///
    /// - Returns: whether there was nothing more to read.
    func attend(_ readiness: EventLoop.Readiness, _ source: EventLoop.Source) -> Bool {
        if client.isThreaded {
            if let session = takeMail() { tell(session) }
            return true
        }
        var readiness = readiness
        for _ in 0..<Self.portion {
            // Reads one packet at a time, since a task may be waiting for its news.
            let (session, isDone, socket) = handle.withLock { [readiness] in work(&$0, readiness, source) }
            // Sends a ping, or the rest of a request.
            Outbox.send(socket)
            if let session { tell(session) }
            if isDone { return true }
            readiness = .read
        }
        return false
    }

    /// - Returns: the session to notify, whether there was nothing more to read, and the socket that may have been
    ///   written to.
    private func work(
        _ handle: inout Handle, _ readiness: EventLoop.Readiness, _ source: EventLoop.Source
    ) -> (Session?, Bool, Int32) {
        if readiness.contains(.bell) { handle.alarm = nil }
        // An event of an earlier connection says nothing about this one.
        guard let pointer = handle.pointer, source.connection == 0 || source.connection == handle.connection else {
            return (nil, true, -1)
        }
        let isDone = inbox.collect {
            admitLoss(pointer)
            if handle.isSentAway, handle.socket >= 0 { shutdown(handle.socket, Int32(SHUT_RDWR)) }
            let wasConnected = c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
            let isDone = process(pointer, readiness)
            let state = c.zoo_state(pointer)
            if !wasConnected, state == Self.failedState, !readiness.contains(.bell) {
                handle.socket = -1
                ring(after: Self.pause, &handle)
            } else if !wasConnected || state != c.ZOO_CONNECTED_STATE || readiness.contains(.bell) {
                // Until its timer is due, the C client has nothing to do for an established connection except to read.
                prepare(pointer, &handle)
            }
            if !wasConnected, state == c.ZOO_CONNECTED_STATE { limitSilence(pointer, handle) }
            if !handle.isClosing, !handle.order.held.isEmpty {
                goOn(pointer, &handle)
                if hasClosedSilently(pointer) { ring(after: .zero, &handle) }
            }
            return isDone
        }
        swap(&inbox.content.pointee.notices, &inbox.content.pointee.told)
        return (inbox.content.pointee.told.isEmpty ? nil : handle.session, isDone, handle.socket)
    }

    private func tell(_ session: Session) {
        // Usually there is one notice, and the list need not be copied.
        if inbox.content.pointee.told.count == 1, let notice = inbox.content.pointee.told.popLast() {
            return tell(notice, session)
        }
        for notice in inbox.content.pointee.told { tell(notice, session) }
        // The end of a connection may bring very many notices, whose memory is then freed.
        inbox.content.pointee.told.removeAll(keepingCapacity: inbox.content.pointee.told.count <= Self.portion)
    }

    private func tell(_ notice: Inbox.Notice, _ session: Session) {
        switch notice {
        case .answered(let id, let result): session.complete(id, result)
        case .fired(let id, let kind): session.fired(id, kind)
        case .firedAt(let path, let list, let kind): session.fired(path, in: list, kind)
        case .linkChanged(let change): session.linkChanged(change)
        }
    }

    /// - Returns: whether there was nothing more to read.
    private func process(_ pointer: OpaquePointer, _ readiness: EventLoop.Readiness) -> Bool {
        var events = readiness
        switch c.zoo_state(pointer) {
        case c.ZOO_CONNECTED_STATE:
            // Reads even if only the timer is due, as happens first after this process was suspended, so that packets
            // that have arrived by then count as received in time. Writes as well, since the C client sets its watches
            // again at the end of the handshake, and would otherwise leave that until the socket is ready again.
            events = [.read, .write]
        case c.ZOO_ASSOCIATING_STATE:
            events.insert(.read)
        default:
            // Nothing can be read yet, and the C client would take that for a failure.
            if !events.contains(.write) { return true }
        }
        let interest =
            (events.contains(.read) ? c.ZOOKEEPER_READ : 0) | (events.contains(.write) ? c.ZOOKEEPER_WRITE : 0)
        return c.zookeeper_process(pointer, interest) != ZOK.rawValue
    }

    /// Lets the C client do whatever is due: connect, send a ping, or give up a connection that has fallen silent. Then
    /// makes the event loop wait for what the C client needs next.
    private func prepare(_ pointer: OpaquePointer, _ handle: inout Handle) {
        // This client never asks for a read-only connection, so a peer that grants one is not a ZooKeeper server, and
        // the session is about to be told. Left to itself, the C client would look for another server here, and block
        // while it waits for an answer.
        guard c.is_unrecoverable(pointer) == 0, c.zoo_state(pointer) != c.ZOO_READONLY_STATE, !handle.isSentAway,
            let loop = handle.loop
        else {
            handle.socket = -1
            return
        }
        var (socket, interest, wait) = (Int32(-1), Int32(0), timeval())
        let wasConnected = c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE
        let isGood = c.zookeeper_interest(pointer, &socket, &interest, &wait) == ZOK.rawValue
        // When the C client gives up a connection, it returns the socket that it has closed.
        handle.socket = isGood ? socket : -1
        if handle.socket >= 0, c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE {
            // This may be a new socket, even if its number is that of the last one.
            let next = EventLoop.Source(bridge: loop.number, connection: max(1, handle.connection &+ 1))
            switch EventLoop.shared.wait(for: socket, of: next) {
            case .added:
                handle.connection = next.connection
                handle.patience.attempt = .now
                // Debian's library lets child processes inherit the socket, and the server would not see it closed.
                _ = czk_close_on_exec(socket)
                // See `Outbox`.
                Self.setOption(TCP_CORK, 1, of: socket)
            case .known: if c.zoo_state(pointer) == c.ZOO_ASSOCIATING_STATE { Self.makeRoom(in: socket) }
            // The event loop cannot watch this socket. Shutting it down makes the C client connect again when the timer
            // is due.
            case .refused: shutdown(socket, Int32(SHUT_RDWR))
            }
        }
        var pause = Duration.seconds(wait.tv_sec) + .microseconds(wait.tv_usec)
        if let rest = giveUpEarly(pointer, &handle) { pause = min(pause, rest) }
        // After the last server of its list, the C client pauses for a sixtieth of the session timeout, up to 10 s.
        if isGood, handle.socket < 0 { pause = min(pause, .seconds(1)) }
        // After a failure, the C client may ask for no pause at all, however often it fails. Only after the
        // loss of an established connection is none needed.
        ring(after: isGood ? pause : max(pause, wasConnected ? .milliseconds(1) : Self.pause), &handle)
    }

    /// Has the kernel end the connection if the server's machine does not acknowledge data for an eighth of the session
    /// timeout. The C client waits longer for an answer, and locks would be lost although another server works.
    func limitSilence(_ pointer: OpaquePointer, _ handle: Handle) {
        // With one server there is no alternative, and zero selects the system's default.
        let limit = handle.hosts.addresses.count + handle.spareHosts.count > 1 ? c.zoo_recv_timeout(pointer) / 8 : 0
        if client.isThreaded {
            inbox.threadedSocket.withLock { if let socket = $0 { Self.setOption(TCP_USER_TIMEOUT, limit, of: socket) } }
        } else if handle.socket >= 0 {
            Self.setOption(TCP_USER_TIMEOUT, limit, of: handle.socket)
        }
    }

    /// Reports a lost connection that the C client does not report.
    ///
    /// The C client (3.8.0) closes the connection without reporting it if it cannot send a request or is given other
    /// servers. Requests that were sent on that connection would stay unanswered until the next connection brings an
    /// answer that does not fit.
    private func admitLoss(_ pointer: OpaquePointer) {
        guard hasClosedSilently(pointer) else { return }
        reportLoss()
        if inbox.content.pointee.unanswered > 0 { failAttempt(pointer) }
    }

    private func reportLoss() {
        inbox.content.pointee.isConnected = false
        inbox.content.pointee.notices.append(.linkChanged(.disconnected))
    }

    /// Starts a connection and shuts it down.
    ///
    /// When a connection fails while it is being made, the C client also fails the requests of the lost one, and drops
    /// what it has not sent.
    private func failAttempt(_ pointer: OpaquePointer) {
        var (socket, interest, wait) = (Int32(-1), Int32(0), timeval())
        // The first call may only end the pause that follows the last server of a list.
        for _ in 0..<2 where socket < 0 {
            guard c.zookeeper_interest(pointer, &socket, &interest, &wait) == ZOK.rawValue else { return }
        }
        guard socket >= 0 else { return }
        shutdown(socket, Int32(SHUT_RDWR))
        _ = c.zookeeper_process(pointer, c.ZOOKEEPER_READ)
    }

    /// Has the C client try ``nowhere``, the only address it has, so that it forgets the server of its last connection.
    func connectToNobody(_ pointer: OpaquePointer) {
        if hasClosedSilently(pointer) { reportLoss() }
        failAttempt(pointer)
    }

    /// Whether the C client has closed the connection without reporting it.
    private func hasClosedSilently(_ pointer: OpaquePointer) -> Bool {
        inbox.content.pointee.isConnected && c.zoo_state(pointer) == c.ZOO_NOTCONNECTED_STATE
    }

    /// Makes the event loop call ``attend(_:_:)`` after `wait`, unless it will do so earlier.
    func ring(after wait: Duration, _ handle: inout Handle) {
        guard !client.isThreaded, let loop = handle.loop else { return }
        let due = Uptime.now + wait
        if let alarm = handle.alarm, alarm <= due { return }
        handle.alarm = due
        let (seconds, attoseconds) = wait.components
        // A time of zero would disarm the timer.
        var specification = itimerspec()
        specification.it_value = timespec(tv_sec: Int(seconds), tv_nsec: max(1, Int(attoseconds / 1_000_000_000)))
        timerfd_settime(loop.bell, 0, &specification, nil)
    }

    /// Makes `socket` take at once whatever the C client sends when a connection begins.
    ///
    /// After a reconnect, that is one packet with all watches, and each credential. The C client (3.8.0) puts a
    /// credential ahead of what was not sent yet. So the second one would come into the middle of a large packet, and
    /// the server would hang up each time.
    static func makeRoom(in socket: Int32) {
        var (size, length) = (Int32(0), socklen_t(MemoryLayout<Int32>.size))
        var wanted = Int32(2 * WatchTable.byteBudget)
        guard getsockopt(socket, SOL_SOCKET, SO_SNDBUF, &size, &length) == 0, size < wanted else { return }
        // The system may allow less.
        setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &wanted, length)
    }

    static func setOption(_ option: Int32, _ value: Int32, of socket: Int32) {
        var value = value
        setsockopt(socket, Int32(IPPROTO_TCP), option, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}
