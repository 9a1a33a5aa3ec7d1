#if canImport(Glibc)
import Glibc

/// Blocks one thread until a deadline, which any thread can change during the wait.
///
/// The deadline includes time during which the machine is suspended. The descriptor is never closed, because
/// ``TimerThread`` uses it until the process exits.
struct DeadlineTimer: Sendable {
    private let descriptor: WakeupDescriptor

    /// Creates a timer, or returns `nil` if the process has no free file descriptor.
    static func make() -> DeadlineTimer? { WakeupDescriptor.timer(blocking: true).map { Self(descriptor: $0) } }

    /// Sets the deadline to `delay` from now, replacing the previous one.
    func arm(after delay: Duration) { descriptor.arm(after: delay) }

    /// Blocks until the deadline has passed. A signal can end the wait early.
    func wait() {
        var expirations: UInt64 = 0
        _ = read(descriptor.rawValue, &expirations, MemoryLayout<UInt64>.size)
    }
}
#endif
