#if canImport(Glibc) && (CTransport || !NIOTransport)
import _ZooKeeperMutex

/// Buffers the C client's events until the event loop can deliver them without holding a lock.
///
/// Callbacks find their inbox through the thread that they run on. In the single-threaded build, that is the thread
/// that is currently calling the C client. In the multi-threaded build it is one of the C client's own threads, so
/// events first pass through ``mailbox``. Callback contexts are plain integers instead of pointers, so a late or
/// duplicate callback is harmless. A pointer could never be freed safely, because the C client also passes a watch's
/// context with every session event.
///
/// `@unchecked Sendable`: ``content`` is accessed only under the lock of ``CClientTransport/handle`` or, once the
/// transport is closed, by the one remaining thread. Only the event loop accesses ``delivering``.
final class Inbox: @unchecked Sendable {
    enum Event: Sendable {
        case completed(RequestID, Result<Reply, TransportError>)
        case fired(WatchID, WatchEvent.Kind)
        /// See ``WatchContext``.
        case firedAt(NodePath, WatchTable.List, WatchEvent.Kind)
        case linkChanged(Session.ConnectionChange)
    }

    struct Content {
        var events: [Event] = []
        /// Whether the last connection event for the session was "connected".
        var isConnected = false
        /// The number of requests that the C client has not completed yet.
        var pendingCount = 0
        /// The number of connections so far.
        var connections: UInt32 = 0
        /// Whether the session has reconnected, and the packets that start the new connection may still be in flight.
        var mayBeRestoringState = false
    }

    // Allocated separately, because stored properties would incur a run-time exclusivity check on each access, about a
    // dozen for each packet.
    let content = UnsafeMutablePointer<Content>.allocate(capacity: 1)
    /// The events that the event loop is delivering without the lock. They are separate from ``content``, because
    /// modifying one property of a struct is an access to the whole struct.
    let delivering = UnsafeMutablePointer<[Event]>.allocate(capacity: 1)

    let client: CClient
    let chroot: Chroot
    let log: LogSink
    let loan = SocketLoan()
    let alarm: LoopAlarm
    /// The buffers into which the C client writes transaction results, by request key.
    let transactions = Locked<[UInt64: TransactionBuffer]>([:])
    /// Opens when the response to the transport's final request arrives.
    let finalResponse = Latch()

    /// Events from the C client's own threads.
    let mailbox = Locked<[Event]>([])
    /// The threads reserved for the multi-threaded build while the handle is being created.
    let reservedThreads = Locked<[ReservedThread]>([])
    /// The end of the pipe through which the multi-threaded build wakes its I/O thread. It closes with the handle.
    let wakeupPipe = Locked<Int32>(-1)

    init(client: CClient, chroot: Chroot, log: LogSink) {
        self.client = client
        self.chroot = chroot
        self.log = log
        alarm = LoopAlarm(usesEvent: client.isThreaded)
        content.initialize(to: Content())
        delivering.initialize(to: [])
    }

    deinit {
        content.deinitialize(count: 1)
        content.deallocate()
        delivering.deinitialize(count: 1)
        delivering.deallocate()
    }

    /// Buffers an event until the event loop delivers it.
    func receive(_ event: consuming Event) {
        guard client.isThreaded else {
            updateState(event)
            return content.pointee.events.append(event)
        }
        // The C client's own threads do not hold the lock of `content`, so the event loop moves the event there.
        let isFirst = mailbox.withLock { [event = consume event] mailbox in
            mailbox.append(event)
            return mailbox.count == 1
        }
        // The loop empties the whole mailbox, so one wakeup also covers the events that follow.
        if isFirst { alarm.signal() }
    }

    /// Moves the events from the mailbox into ``content``.
    func drainMailbox() {
        let posted = mailbox.withLock { mailbox in
            defer { mailbox = [] }
            return mailbox
        }
        for event in posted {
            updateState(event)
            content.pointee.events.append(event)
        }
    }

    private func updateState(_ event: Event) {
        switch event {
        case .completed: content.pointee.pendingCount -= 1
        case .linkChanged(.connected):
            content.pointee.isConnected = true
            let isReconnect = content.pointee.connections > 0
            content.pointee.mayBeRestoringState = isReconnect
            content.pointee.connections &+= 1
        case .linkChanged: content.pointee.isConnected = false
        case .fired, .firedAt: break
        }
    }

    // MARK: Threads

    private static let slot = ThreadSlot()

    /// The inbox for the current thread, which is either calling the C client or owned by it.
    static var current: Inbox? {
        // The pointer is unretained. `collect` keeps the inbox alive during a call, and `CClientTransport.close()`
        // keeps it alive until the C client's threads have exited.
        slot.pointer.map { Unmanaged<Inbox>.fromOpaque($0).takeUnretainedValue() }
    }

    /// Routes every callback on the calling thread to this inbox.
    func adoptCurrentThread() { Self.slot.pointer = Unmanaged.passUnretained(self).toOpaque() }

    /// Runs a call into the C client, and routes every callback on this thread to this inbox until it returns.
    func collect<Result>(_ call: () -> Result) -> Result {
        adoptCurrentThread()
        defer {
            Self.slot.pointer = nil
            withExtendedLifetime(self) {}
        }
        return call()
    }
}
#endif
