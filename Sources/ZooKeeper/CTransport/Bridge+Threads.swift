internal import CZooKeeper
import Glibc
import Locking

/// Special cases for the C client's multi-threaded build, which has two threads for each session: one for input and
/// output and one for callbacks.
extension Bridge {
    // MARK: The C client's threads

    private static let threadName = "zk-c-"

    /// The bridge that the calling thread of the C client belongs to; `nil` on any other thread, or when the bridge is
    /// being closed.
    static var ofOwnThread: Bridge? {
        var name = [CChar](repeating: 0, count: 16)
        czk_thread_name(&name)
        let text = String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        guard text.hasPrefix(threadName), let number = UInt32(text.dropFirst(threadName.count)) else { return nil }
        return EventLoop.shared.bridge(number)
    }

    /// Runs `body`, and names the threads that it starts after a bridge. The kernel gives a new thread the name of the
    /// thread that starts it.
    ///
    /// This is needed because the C client does not say which handle a log line belongs to.
    static func naming<Result>(threadsOf number: UInt32, _ body: () -> Result) -> Result {
        var name = [CChar](repeating: 0, count: 16)
        czk_thread_name(&name)
        czk_name_thread(threadName + "\(number)")
        defer { czk_name_thread(name) }
        return body()
    }

    /// Starts the two threads that the C client takes over when the handle is created; see ``ReservedThread``.
    ///
    /// - Returns: whether they are available or not needed.
    func reserveThreads() -> Bool {
        guard client.isRedirected else { return true }
        let threads = (0..<2).compactMap { _ in ReservedThread() }
        inbox.reservedThreads.withLock { $0 = threads }
        return threads.count == 2
    }

    /// Ends the reserved threads that the C client has not taken.
    func releaseThreads() {
        let threads = inbox.reservedThreads.withLock { threads in
            defer { threads = [] }
            return threads
        }
        for thread in threads { thread.release() }
    }

    // MARK: News

    /// Collects the news from the C client's threads.
    ///
    /// - Returns: the session to notify, or `nil` if there is no news.
    func takeMail() -> Session? {
        handle.withLock { handle in
            // Without a handle, the inbox belongs to the thread that closes the bridge.
            guard let pointer = handle.pointer else { return nil }
            inbox.openMail()
            if !inbox.content.pointee.isConnected { watchAttempts(&handle) }
            if handle.connection != inbox.content.pointee.connections {
                handle.connection = inbox.content.pointee.connections
                limitSilence(pointer, handle)
            }
            if !handle.order.held.isEmpty { inbox.collect { goOn(pointer, &handle) } }
            swap(&inbox.content.pointee.notices, &inbox.content.pointee.told)
            return inbox.content.pointee.told.isEmpty ? nil : handle.session
        }
    }

    // MARK: Transactions

    /// Hands a transaction over while the session cannot end.
    ///
    /// The C client learns of the end of a session when it reconnects. Before that, it gives up the previous
    /// connection, writes that to its log, and waits in ``Inbox/overheard(_:)`` until this returns.
    func whileConnected(_ pointer: OpaquePointer, _ commit: () -> Int32) -> Int32 {
        inbox.isLosingConnection.withLock { isLosing in
            isLosing || c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE ? ZCONNECTIONLOSS.rawValue : commit()
        }
    }

    // MARK: Servers

    /// Drops the connection by giving the C client an address where nobody listens. In this build, the socket belongs
    /// to the C client's own thread and cannot be shut down here.
    func leaveHome(_ handle: inout Handle) {
        guard handle.home == nil else { return }
        handle.home = handle.hosts.addresses
        connect(to: [Self.nowhere], &handle)
    }

    func goHome(_ handle: inout Handle) {
        guard let home = handle.home else { return }
        handle.home = nil
        connect(to: home, &handle)
    }

    /// Wakes the C client's thread after a loss that it does not report.
    ///
    /// When it is given other servers, the C client (3.8.0) may close the connection without reporting it. Its thread
    /// continues to sleep, and requests that were sent on that connection wait until an answer in the next one does not
    /// fit. Another request wakes the thread, and gets that answer.
    func wakeAfterLoss(_ pointer: OpaquePointer) {
        // The thread may be awake already, and connecting to the next server. Its news of that has to come after this.
        let isLost = inbox.post(.linkChanged(.disconnected)) { c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE }
        if isLost { _ = inbox.collect { c.zoo_awexists(pointer, "/", nil, nil, Callbacks.ignored, nil) } }
    }
}

extension Inbox {
    /// Receives a line of the C client's log, on the thread that wrote it.
    ///
    /// Each lost connection is first reported in this form, while the thread holds none of the C client's own locks.
    func overheard(_ line: String) {
        guard line.contains(" zk retcode=") else { return }
        let hasFailedBefore = isLosingConnection.withLock { isLosing in
            defer { isLosing = true }
            return isLosing
        }
        latestAttempt.withLock { $0 = hasFailedBefore ? .now + Bridge.pause : .now }
        // Without a pause, the thread would try the next server at once. It has nothing else to do.
        if hasFailedBefore { usleep(UInt32(Bridge.pause.milliseconds * 1000)) }
    }
}
