#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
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
    }

    private let state = Locked(State())
    private let change = Latch()
    private let hasBorrowed = Locked(false)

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

    /// Returns the offered socket to the C client, or -1, which makes it fail all of its pending requests.
    func borrow(for inbox: Inbox) -> Int32 {
        // Fail the multi-threaded build's first attempt, or it would pause between later attempts to connect.
        // `CClientTransport.servers` explains why.
        let isFirst = hasBorrowed.withLock { hasBorrowed in
            defer { hasBorrowed = true }
            return !hasBorrowed
        }
        if isFirst, inbox.client.isThreaded { return -1 }
        let c = inbox.client.c
        let (descriptor, wasSilent, hasEnded) = state.withLock { state in
            // If the C client (3.8.0) cannot send a request, it closes the connection without reporting that.
            let wasSilent = state.wasEstablished && state.handle.map { c.zoo_state($0) } == c.ZOO_NOTCONNECTED_STATE
            state.lent = state.offered.take()
            state.wasEstablished = false
            return (state.lent?.descriptor, wasSilent, state.hasEnded)
        }
        if let descriptor { return descriptor }
        if wasSilent {
            inbox.receive(.linkChanged(.disconnected))
        } else if inbox.client.isThreaded {
            // The thread has no other work. It read the clock before this call, so it has to call again afterwards.
            if hasEnded { usleep(1000) } else { change.wait() }
        }
        errno = ENOTCONN
        return -1
    }

    /// Takes a socket back from the C client, and returns `false` if `descriptor` is something else.
    func takeBack(_ descriptor: Int32, for inbox: Inbox) -> Bool {
        let c: czk_client = inbox.client.c
        // Do not pass `errno` on, because the C client sets it to `EHOSTDOWN` at the end of the stream.
        let failure: ConnectionFailure = errno == ETIMEDOUT ? .timedOut : .closed
        let hasFailedHandshake = state.withLock { state -> Bool? in
            guard state.lent?.descriptor == descriptor else { return nil }
            state.lent.take()?.shutDown()
            guard let handle = state.handle, c.is_unrecoverable(handle) == 0 else { return false }
            state.failure = failure
            state.wasEstablished = [c.ZOO_CONNECTED_STATE, c.ZOO_READONLY_STATE].contains(c.zoo_state(handle))
            return !state.wasEstablished
        }
        if hasFailedHandshake == true { inbox.receive(.linkChanged(.disconnected)) }
        // Let the C client request its next socket, in case it has closed this one silently.
        if hasFailedHandshake == false { inbox.alarm.set(to: .now) }
        return hasFailedHandshake != nil
    }
}
#endif
