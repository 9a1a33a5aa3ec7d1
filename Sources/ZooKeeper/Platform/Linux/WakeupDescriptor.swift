#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// A file descriptor that becomes readable after a delay (`timerfd`) or on request (`eventfd`).
struct WakeupDescriptor: Sendable {
    let rawValue: Int32

    private init?(_ descriptor: Int32) {
        guard descriptor >= 0 else { return nil }
        rawValue = descriptor
    }

    /// Creates a descriptor for use with ``arm(after:)``, or returns `nil` and sets `errno`.
    ///
    /// The timer uses `CLOCK_BOOTTIME`, like ``Uptime``, so it includes time during which the machine is suspended.
    static func timer(blocking: Bool) -> WakeupDescriptor? {
        WakeupDescriptor(timerfd_create(CLOCK_BOOTTIME, Int32(TFD_CLOEXEC) | (blocking ? 0 : Int32(TFD_NONBLOCK))))
    }

    /// Creates a non-blocking descriptor for use with ``signal()``, or returns `nil` and sets `errno`.
    static func event() -> WakeupDescriptor? {
        WakeupDescriptor(eventfd(0, Int32(EFD_CLOEXEC) | Int32(EFD_NONBLOCK)))
    }

    /// Makes a timer readable after `delay`, replacing its previous deadline.
    func arm(after delay: Duration) {
        var specification = itimerspec()
        specification.it_value = timespec(clockTime: delay)
        // Use at least one nanosecond, because zero would disarm the timer.
        specification.it_value.tv_nsec = max(1, specification.it_value.tv_nsec)
        timerfd_settime(rawValue, 0, &specification, nil)
    }

    /// Makes an event descriptor readable.
    func signal() { eventfd_write(rawValue, 1) }

    func close() { Glibc.close(rawValue) }
}
#endif
