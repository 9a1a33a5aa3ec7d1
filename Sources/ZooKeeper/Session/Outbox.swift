/// The sockets to which a thread has written requests that it has not flushed yet.
///
/// Requests that are made together are sent in one TCP segment. More importantly, the thread finishes its other work
/// first. If the server runs on the same machine, the segment wakes a server thread that may immediately preempt the
/// sender. This was measured to stall the event loop for 100 to 200 µs at a time, while the event that granted the lock
/// to the next waiter sat unread on another socket. The loop therefore delivers everything that it has received before
/// it flushes.
struct Outbox {
    /// Most outboxes have only one socket, which needs no allocation.
    private var first: Int32?
    private var others: [Int32] = []

    private static let slot = ThreadSlot()

    /// This thread's outbox, or `nil` if the thread flushes each request immediately.
    private static var current: UnsafeMutablePointer<Outbox>? {
        slot.pointer?.assumingMemoryBound(to: Outbox.self)
    }

    /// Runs `body`, and then flushes the sockets to which it has written, so that its requests are sent together.
    /// The thread's *outbox* collects those sockets. A nested call leaves the flush to the outermost one.
    static func open(_ body: () -> Void) {
        guard current == nil else { return body() }
        // Store the outbox's address in the thread, so that any code that `body` calls can find it.
        withUnsafeTemporaryAllocation(of: Outbox.self, capacity: 1) { memory in
            guard let outbox = memory.baseAddress else { return body() }
            outbox.initialize(to: Outbox())
            slot.pointer = UnsafeMutableRawPointer(outbox)
            body()
            sendAll()
            slot.pointer = nil
            outbox.deinitialize(count: 1)
        }
    }

    /// Flushes the socket, either immediately or together with the rest of this thread's outbox.
    ///
    /// Do not call this under the transport's lock. Sending can wake a server on the same machine, which may then take
    /// this thread's CPU while other threads wait for the lock. Without the lock, the C client may have closed the
    /// socket already. In that case the call does nothing or, if the descriptor number was reused, flushes another
    /// socket early.
    static func send(_ socket: Int32) {
        guard let current else { return flush(socket) }
        guard let first = current.pointee.first else {
            current.pointee.first = socket
            return
        }
        if socket != first, !current.pointee.others.contains(socket) { current.pointee.others.append(socket) }
    }

    /// Flushes every socket in this thread's outbox.
    static func sendAll() {
        guard let current, let first = current.pointee.first.take() else { return }
        flush(first)
        guard !current.pointee.others.isEmpty else { return }
        for socket in current.pointee.others { flush(socket) }
        current.pointee.others.removeAll(keepingCapacity: true)
    }

    /// Makes the kernel send the data that it is holding back. Sockets are corked because the C client writes a
    /// packet's length and its body separately. Each would otherwise be sent in its own segment and wake the server.
    private static func flush(_ socket: Int32) {
        if socket >= 0 { SocketOptions.flush(socket) }
    }
}
