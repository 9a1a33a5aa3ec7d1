#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import Locking

/// Support for the C client's multi-threaded build, which runs two threads for each session: one for I/O and one for
/// callbacks.
extension CClientTransport {
    // MARK: The C client's threads

    private static let threadName = "zk-c-"

    /// The transport that owns the calling thread, or `nil` if this is not one of the C client's threads.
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
        guard client.isThreaded else { return true }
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
    func collectPostedEvents(_ source: EventLoop.Source) -> Session? {
        handle.withLock { handle in
            // Once the handle has been removed, only the thread that closes the transport may use the inbox.
            guard let pointer = handle.pointer else { return nil }
            if source.connection != 0 { finishDial(source.connection, &handle) }
            inbox.drainMailbox()
            if !handle.sendOrder.queued.isEmpty { inbox.collect { sendQueuedRequests(pointer, &handle) } }
            swap(&inbox.content.pointee.events, &inbox.delivering.pointee)
            return inbox.delivering.pointee.isEmpty ? nil : handle.session
        }
    }
}
#endif
