#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// Waits for many file descriptors to become ready, using edge-triggered `epoll`.
///
/// A poller is never closed, because the event loop uses it until the process exits.
struct Poller: Sendable {
    /// A change in the readiness of one descriptor.
    struct Event {
        /// The value that the descriptor was registered with.
        var token: UInt64
        /// Whether to read from the descriptor. This is also true after an error or a hang-up, which the read reports.
        var isReadable: Bool
        var isWritable: Bool
    }

    /// Reusable storage for the events that one wait returns.
    struct EventBuffer {
        fileprivate var storage: [epoll_event]

        init(capacity: Int) { storage = [epoll_event](repeating: epoll_event(), count: capacity) }

        subscript(index: Int) -> Event {
            let event = storage[index]
            return Event(
                token: event.data.u64, isReadable: event.events & ~EPOLLOUT.rawValue != 0,
                isWritable: event.events & EPOLLOUT.rawValue != 0)
        }
    }

    enum Registration {
        case added
        /// The descriptor was already registered, and keeps its previous token.
        case alreadyRegistered
        /// The kernel could not register the descriptor. `errno` holds the reason.
        case failed
    }

    private let descriptor: Int32

    /// Creates a poller, or returns `nil` and sets `errno`.
    init?() {
        descriptor = epoll_create1(Int32(EPOLL_CLOEXEC))
        if descriptor < 0 { return nil }
    }

    /// Monitors `other` for reading and writing until it is closed. Each change in readiness is reported only once.
    func register(_ other: Int32, token: UInt64) -> Registration {
        var event = epoll_event()
        event.events = EPOLLIN.rawValue | EPOLLOUT.rawValue | EPOLLRDHUP.rawValue | EPOLLET.rawValue
        event.data.u64 = token
        if epoll_ctl(descriptor, EPOLL_CTL_ADD, other, &event) == 0 { return .added }
        return errno == EEXIST ? .alreadyRegistered : .failed
    }

    func unregister(_ other: Int32) { epoll_ctl(descriptor, EPOLL_CTL_DEL, other, nil) }

    /// Stores the pending events at the start of `buffer`, and returns how many there are.
    ///
    /// - Parameter blocking: Whether to wait if no event is pending. A signal can end the wait early.
    func poll(into buffer: inout EventBuffer, blocking: Bool) -> Int {
        Int(max(0, epoll_wait(descriptor, &buffer.storage, Int32(buffer.storage.count), blocking ? -1 : 0)))
    }
}
#endif
