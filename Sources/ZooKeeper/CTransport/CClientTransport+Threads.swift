#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import Locking

/// Support for the C client's multi-threaded build, which runs two threads for each session: one for I/O and one for
/// callbacks.
extension CClientTransport {
    // MARK: The C client's threads

    private static let threadName = "zk-c-"

    /// The transport that owns the calling thread, or `nil` if this is not one of the C client's threads or the
    /// transport is closing.
    static var forCurrentThread: CClientTransport? {
        let name = CurrentThread.name
        guard name.hasPrefix(threadName), let number = UInt32(name.dropFirst(threadName.count)) else { return nil }
        return EventLoop.shared.transport(number)
    }

    /// Runs `body`, and includes a transport's number in the name of every thread that it starts.
    ///
    /// The C client does not report which handle a log line belongs to, so the thread's name has to identify it.
    static func naming<Result>(threadsOf number: UInt32, _ body: () -> Result) -> Result {
        CurrentThread.namingNewThreads(threadName + "\(number)", body)
    }

    /// Starts the two threads that the C client takes over when it creates the handle; see ``ReservedThread``.
    ///
    /// - Returns: `true` if both threads were started or none are needed.
    func reserveThreads() -> Bool {
        guard client.isRedirected else { return true }
        let threads = (0..<2).compactMap { _ in ReservedThread() }
        inbox.reservedThreads.withLock { $0 = threads }
        return threads.count == 2
    }

    /// Stops any reserved threads that the C client did not use.
    func releaseThreads() {
        let threads = inbox.reservedThreads.withLock { threads in
            defer { threads = [] }
            return threads
        }
        for thread in threads { thread.release() }
    }

    // MARK: Events

    /// Collects the events that the C client's threads have posted.
    ///
    /// - Returns: The session to notify, or `nil` if there are no events.
    func collectPostedEvents() -> Session? {
        handle.withLock { handle in
            // Once the handle has been removed, only the thread that closes the transport may use the inbox.
            guard let pointer = handle.pointer else { return nil }
            inbox.drainMailbox()
            if !inbox.content.pointee.isConnected { monitorConnectAttempts(&handle) }
            if handle.connection != inbox.content.pointee.connections {
                handle.connection = inbox.content.pointee.connections
                applyUserTimeout(pointer, handle)
            }
            if !handle.sendOrder.queued.isEmpty { inbox.collect { sendQueuedRequests(pointer, &handle) } }
            swap(&inbox.content.pointee.events, &inbox.content.pointee.delivering)
            return inbox.content.pointee.delivering.isEmpty ? nil : handle.session
        }
    }

    // MARK: Transactions

    /// Calls `commit` if the handle is connected, and prevents the session from ending during the call.
    ///
    /// The C client learns that a session has ended only when it reconnects. Before that, it closes the previous
    /// connection and logs the failure, which blocks it in ``Inbox/handleLogLine(_:)`` until this method returns.
    func whileConnected(_ pointer: OpaquePointer, _ commit: () -> Int32) -> Int32 {
        inbox.isLosingConnection.withLock { isLosing in
            isLosing || c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE ? ZCONNECTIONLOSS.rawValue : commit()
        }
    }

    // MARK: Servers

    /// Drops the connection by giving the C client an unreachable address. In this build the socket belongs to the C
    /// client's I/O thread, so it cannot be shut down directly.
    func useUnreachableHost(_ handle: inout Handle) {
        guard handle.savedHosts == nil else { return }
        handle.savedHosts = handle.hosts.addresses
        connect(to: [Self.unreachableHost], &handle)
    }

    func restoreHosts(_ handle: inout Handle) {
        guard let home = handle.savedHosts else { return }
        handle.savedHosts = nil
        connect(to: home, &handle)
    }

    /// Wakes the C client's I/O thread after a disconnect that it did not report.
    ///
    /// When it is given different servers, the C client (3.8.0) may close the connection silently. Its thread keeps
    /// sleeping, and requests sent on that connection stay pending until a mismatched response arrives on the next one.
    /// An extra request both wakes the thread and causes that response.
    func wakeAfterSilentDisconnect(_ pointer: OpaquePointer) {
        // The thread may already be connecting to the next server. Its "connected" event must follow this one.
        let isLost = inbox.post(.linkChanged(.disconnected)) { c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE }
        if isLost { _ = inbox.collect { c.zoo_awexists(pointer, "/", nil, nil, Callbacks.ignored, nil) } }
    }
}

extension Inbox {
    /// Detects a lost connection from a line of the C client's log. Runs on the thread that logged the line.
    ///
    /// This line is the first sign of every lost connection, and the thread holds none of the C client's locks when it
    /// logs it.
    func handleLogLine(_ line: String) {
        guard line.contains(" zk retcode=") else { return }
        let hasFailedBefore = isLosingConnection.withLock { isLosing in
            defer { isLosing = true }
            return isLosing
        }
        latestAttempt.withLock { $0 = hasFailedBefore ? .now + CClientTransport.reconnectDelay : .now }
        // Without a delay, the thread would try the next server immediately. Sleeping is safe, because it has no other
        // work.
        if hasFailedBefore { usleep(UInt32(CClientTransport.reconnectDelay.milliseconds * 1000)) }
    }
}
#endif
