#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

/// Support for the C client's multi-threaded build, which runs two threads for each session: one for I/O and one for
/// callbacks.
extension CClientTransport {
    // MARK: The C client's threads

    /// Starts the two threads that the C client takes over when it creates the handle; see ``ReservedThread``.
    ///
    /// The C client would abort the process if it failed to start one itself.
    ///
    /// - Returns: `true` if both threads were started or none are needed.
    func reserveThreads() -> Bool {
        guard client.isThreaded else { return true }
        let threads = (0..<2).compactMap { _ in
            ReservedThread { [inbox] in
                CurrentThread.name = "zk-c"
                inbox.adoptCurrentThread()
            }
        }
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

    /// Makes the C client send the packets that it has queued. Call this under the handle's lock.
    func wakeSender() {
        guard client.isThreaded else { return inbox.alarm.set(to: .now) }
        _ = write(inbox.wakeupPipe.withLock { $0 }, [0] as [UInt8], 1)
    }

    // MARK: Events

    /// Collects the events that the C client's threads have posted.
    ///
    /// - Returns: The session to notify, or `nil` if there are no events.
    func collectPostedEvents(_ source: EventLoop.Source) -> Session? {
        handle.withLock { handle in
            // Once the handle has been removed, only the thread that closes the transport may use the inbox.
            guard let pointer = handle.pointer else { return nil }
            // This build monitors its own socket, so the event loop reports only sockets that are connecting.
            if !source.isWakeup { finishDial(source.connection, &handle) }
            inbox.drainMailbox()
            if !handle.sendOrder.queued.isEmpty { inbox.collect { sendQueuedRequests(pointer, &handle) } }
            swap(&inbox.content.pointee.events, &inbox.delivering.pointee)
            return inbox.delivering.pointee.isEmpty ? nil : handle.session
        }
    }
}
#endif
