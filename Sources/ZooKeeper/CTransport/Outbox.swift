import Glibc

/// The sockets of the requests that a thread has made but not sent yet.
///
/// Requests that are made together leave in one segment. More important is that the thread finishes its other work
/// first: if the server runs on the same machine, the segment wakes a thread that may take over this very processor at
/// once. For the event loop, this was measured to take 100 to 200 µs at a time, while the event that made a contender
/// the next holder lay unread on another socket. So the loop passes on everything that has arrived before it sends.
struct Outbox {
    private var sockets: [Int32] = []

    private static let slot = ThreadSlot()

    /// The outbox of this thread; `nil` if the thread sends each request at once.
    private static var current: UnsafeMutablePointer<Outbox>? {
        slot.pointer?.assumingMemoryBound(to: Outbox.self)
    }

    /// Opens an outbox for this thread while `body` runs, and then sends everything in it.
    static func open(_ body: () -> Void) {
        guard current == nil else { return body() }
        // The thread finds the outbox by its address, wherever `body` leads to.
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

    /// Sends what was written to the socket: at once, or with the rest of this thread's outbox.
    ///
    /// Do not call this under the lock of the bridge: the server may run before this returns, and other threads would
    /// have to wait for the lock. So the C client may have closed the socket by the time of the call. Then nothing
    /// happens or, if the number now belongs to another socket, that one sends what it has.
    static func send(_ socket: Int32) {
        guard let current else { return push(socket) }
        if !current.pointee.sockets.contains(socket) { current.pointee.sockets.append(socket) }
    }

    /// Sends everything in this thread's outbox.
    static func sendAll() {
        guard let current else { return }
        for socket in current.pointee.sockets { push(socket) }
        current.pointee.sockets.removeAll(keepingCapacity: true)
    }

    /// Makes the kernel send what it holds back (`TCP_CORK`). The C client sends the length of a packet and then the
    /// packet. Without this, each would travel alone, and wake the server.
    private static func push(_ socket: Int32) {
        if socket >= 0 { Bridge.setOption(TCP_NODELAY, 1, of: socket) }
    }
}
