internal import CZooKeeper
import Glibc
import Locking

/// The news from the C client, copied at once and passed on by the event loop when no lock is held.
///
/// The callbacks find the inbox by their thread. Those of the single-threaded build run on the thread that calls the C
/// client, and only during the call. Those of the multi-threaded build run on its own threads, so there the news goes
/// through ``mail``. The contexts that the C client passes to the callbacks are plain numbers, so a context that comes
/// late or twice does no harm. The context of a watch also comes with every event of the session, so no one could tell
/// when to free it.
///
/// `@unchecked Sendable`: ``content`` is only accessed under the lock of ``Bridge/handle`` or, once the bridge is
/// closed, by the only thread that is left.
final class Inbox: @unchecked Sendable {
    enum Notice: Sendable {
        case answered(RequestID, Result<Reply, Refusal>)
        case fired(WatchID, WatchEvent.Kind)
        /// See ``WatchContext``.
        case firedAt(NodePath, WatchTable.List, WatchEvent.Kind)
        case linkChanged(Session.LinkChange)
    }

    struct Content {
        var notices: [Notice] = []
        /// The notices that the event loop is passing on. Only the loop uses them.
        var told: [Notice] = []
        /// Whether the session was last told that it is connected.
        var isConnected = false
        /// The server of the latest connection.
        var server: String?
        /// The number of requests for which the C client has yet to call back.
        var unanswered = 0
        /// The number of connections so far.
        var connections: UInt32 = 0
        /// Whether this is not the first connection, and it is not known yet whether all packets from its beginning
        /// were sent.
        var isResumed = false
    }

    // Allocated separately: if these were fields of this object, each access would be checked at run time, a dozen
    // times for each packet.
    let content = UnsafeMutablePointer<Content>.allocate(capacity: 1)

    let client: CClient
    let chroot: Chroot
    let log: LogOutlet
    let failures = ConnectionFailures()
    /// The memory that the C client writes the results of transactions to, by the key of the request.
    let transactions = Locked<[UInt64: TransactionBuffer]>([:])
    /// Opened by the answer to the very last request.
    let lastAnswer = Latch()

    /// News from the C client's own threads, and the `eventfd` that tells the event loop about it.
    let mail = Locked<(notices: [Notice], bell: Int32)>(([], -1))
    /// Whether one of the C client's own threads is giving up the connection. It waits for this lock first; see
    /// ``Bridge/whileConnected(_:_:)``.
    let isLosingConnection = Locked(false)
    /// The instant at which the C client's own thread began its latest attempt to connect after a failure.
    let latestAttempt = Locked(Uptime.now)
    /// The socket of the multi-threaded build, which cannot close it while this lock is held; see ``SystemCalls``.
    let threadedSocket = Locked<Int32?>(nil)
    /// The threads for the multi-threaded build, while the handle is being created.
    let reservedThreads = Locked<[ReservedThread]>([])

    init(client: CClient, chroot: Chroot, log: LogOutlet) {
        (self.client, self.chroot, self.log) = (client, chroot, log)
        content.initialize(to: Content())
    }

    deinit {
        content.deinitialize(count: 1)
        content.deallocate()
    }

    /// Keeps the news until the event loop passes it on.
    func receive(_ notice: Notice) {
        guard client.isThreaded else {
            note(notice)
            return content.pointee.notices.append(notice)
        }
        post(notice)
    }

    /// Puts the news into the mail for the event loop.
    ///
    /// - Parameter condition: checked while no other news can be mailed. If it is false, nothing is mailed.
    /// - Returns: whether the news was mailed.
    @discardableResult
    func post(_ notice: Notice, if condition: () -> Bool = { true }) -> Bool {
        let (isPosted, bell) = mail.withLock { mail -> (Bool, Int32?) in
            guard condition() else { return (false, nil) }
            mail.notices.append(notice)
            return (true, mail.notices.count == 1 ? mail.bell : nil)
        }
        if let bell { eventfd_write(bell, 1) }
        return isPosted
    }

    /// Moves the mail to the other news.
    func openMail() {
        let letters = mail.withLock { mail in
            defer { mail.notices = [] }
            return mail.notices
        }
        for notice in letters {
            note(notice)
            content.pointee.notices.append(notice)
        }
    }

    private func note(_ notice: Notice) {
        switch notice {
        case .answered: content.pointee.unanswered -= 1
        case .linkChanged(.connected(_, _, let server)):
            content.pointee.isConnected = true
            content.pointee.server = server
            content.pointee.isResumed = content.pointee.connections > 0
            content.pointee.connections &+= 1
            failures.connected()
            if client.isThreaded { isLosingConnection.withLock { $0 = false } }
        case .linkChanged: content.pointee.isConnected = false
        case .fired, .firedAt: break
        }
    }

    // MARK: Threads

    private static let slot = ThreadSlot()

    /// The inbox for news from this thread, which is calling the C client or belongs to it.
    static var current: Inbox? {
        // Not retained: `collect` keeps the inbox for as long as the thread can get here, and `Bridge.close()` keeps it
        // until the C client's own threads have ended.
        if let pointer = slot.pointer { return Unmanaged<Inbox>.fromOpaque(pointer).takeUnretainedValue() }
        guard let inbox = Bridge.ofOwnThread?.inbox else { return nil }
        slot.pointer = Unmanaged.passUnretained(inbox).toOpaque()
        return inbox
    }

    /// Calls the C client. Whatever it reports on this thread during the call arrives here.
    func collect<Result>(_ call: () -> Result) -> Result {
        Self.slot.pointer = Unmanaged.passUnretained(self).toOpaque()
        defer {
            Self.slot.pointer = nil
            withExtendedLifetime(self) {}
        }
        return call()
    }
}
