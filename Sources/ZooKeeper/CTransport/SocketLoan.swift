#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import Synchronization
import _ZooKeeperMutex

/// Lends connected sockets to one C handle, in place of those that it would open; see ``SystemCalls``.
///
/// The end of each loan is reported by exactly one connection event, in order with the handle's responses. The C client
/// reports most lost connections itself, and this class adds the other cases.
final class SocketLoan: Sendable {
    /// `@unchecked Sendable`: the handle is used only inside the C client's own calls, during which it is valid.
    private struct State: @unchecked Sendable {
        /// `nil` before the first offer and after ``end()``.
        var handle: OpaquePointer?
        var offered: StreamSocket?
        var lent: StreamSocket?
        /// Whether the C client has closed an established connection, and has not requested a socket since.
        var wasEstablished = false
        var failure = ConnectionFailure.closed
        var hasEnded = false
        var restoration: WatchRestorationCheck = WatchRestorationCheck()
    }

    /// What the C client has closed.
    private enum ClosedDescriptor { case notLent, socketOfEndedHandle, failedHandshake, establishedConnection }

    private let state = Locked(State())
    private let change = Latch()
    private let hasBorrowed = Locked(false)
    /// Saves a lock for each read once the outcome of ``State/restoration`` is known.
    private let isCheckingRestoration: Atomic<Bool> = Atomic(false)

    /// Why the latest loan ended.
    var failure: ConnectionFailure { state.withLock { $0.failure } }
    var isOffering: Bool { state.withLock { $0.offered != nil } }

    func offer(_ socket: StreamSocket, to handle: OpaquePointer) {
        let offering = State(handle: handle, offered: socket)
        state.withLock { $0 = offering }
        change.open()
    }

    /// Lets the C client's I/O thread exit. Call this before closing the handle.
    func end() {
        state.withLock {
            $0.handle = nil
            $0.offered = nil
            $0.hasEnded = true
        }
        change.open()
    }

    /// Replaces the C client's call of `socket`, so that it uses the connection that the transport has offered.
    ///
    /// - Returns: The offered socket, or -1, which makes the C client fail all of its pending requests.
    func borrow(for inbox: Inbox) -> Int32 {
        // Fail the multi-threaded build's first attempt, or it would pause between later attempts to connect.
        // `CClientTransport.servers` explains why.
        let isFirst = hasBorrowed.withLock { hasBorrowed in
            defer { hasBorrowed = true }
            return !hasBorrowed
        }
        if isFirst, inbox.client.isThreaded { return -1 }
        let c = inbox.client.c
        let (descriptor, wasClosedSilently, hasEnded) = state.withLock { state in
            // If the C client (3.8.0) cannot send a request, it closes the connection without reporting that.
            let wasClosedSilently =
                state.wasEstablished && state.handle.map { c.zoo_state($0) } == c.ZOO_NOTCONNECTED_STATE
            state.lent = state.offered.take()
            state.wasEstablished = false
            return (state.lent?.descriptor, wasClosedSilently, state.hasEnded)
        }
        isCheckingRestoration.store(true, ordering: .relaxed)
        if let descriptor { return descriptor }
        if wasClosedSilently {
            inbox.receive(.linkChanged(.disconnected))
        } else if inbox.client.isThreaded {
            // The I/O thread has no other work, so block it until the next offer, or briefly if there will be
            // none. This call fails even after an offer, because the C client read the clock before the wait.
            // Its next call gets the socket.
            if hasEnded { usleep(1000) } else { change.wait() }
        }
        errno = ENOTCONN
        return -1
    }

    /// Handles the bytes that the C client is reading, and returns `false` if it must fail the connection instead.
    ///
    /// Only a new connection can restore the watches again, and only from before the responses that follow these bytes.
    func accepts(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard isCheckingRestoration.load(ordering: .relaxed) else { return true }
        let outcome = state.withLock { [bytes = Array(bytes)] state in
            state.restoration.receive(bytes)
            return state.restoration.outcome
        }
        isCheckingRestoration.store(outcome != .passed, ordering: .relaxed)
        return outcome != .rejected
    }

    /// Handles the C client's call of `close`, which ends the loan of the socket that the transport has opened for it.
    ///
    /// - Returns: `false` if `descriptor` is not that socket, in which case the caller must close it.
    func takeBack(_ descriptor: Int32, for inbox: Inbox) -> Bool {
        let c: czk_client = inbox.client.c
        // Do not pass `errno` on, because the C client sets it to `EHOSTDOWN` at the end of the stream.
        let failure: ConnectionFailure = errno == ETIMEDOUT ? .timedOut : .closed
        let closed = state.withLock { state -> ClosedDescriptor in
            guard state.lent?.descriptor == descriptor else { return .notLent }
            let lent = state.lent.take()
            // A closing transport keeps reading from its socket, until the server has ended the session.
            if !state.hasEnded { lent?.shutDown() }
            guard let handle = state.handle, c.is_unrecoverable(handle) == 0 else { return .socketOfEndedHandle }
            state.failure = failure
            state.wasEstablished = [c.ZOO_CONNECTED_STATE, c.ZOO_READONLY_STATE].contains(c.zoo_state(handle))
            return state.wasEstablished ? .establishedConnection : .failedHandshake
        }
        switch closed {
        case .notLent: return false
        // The transport must learn that the connection has ended, and the C client reports no event in this case.
        case .failedHandshake: inbox.receive(.linkChanged(.disconnected))
        // The C client may have closed this socket silently. Let it request the next one, which is when `borrow`
        // reports that.
        case .establishedConnection, .socketOfEndedHandle: inbox.alarm.set(to: .now)
        }
        return true
    }
}
#endif
