#if PORTABLE || !canImport(Glibc)
import _ZooKeeperMutex

/// Blocks one thread until a deadline, which any thread can change during the wait.
final class DeadlineTimer: Sendable {
    private let deadline = Locked<ContinuousClock.Instant?>(nil)
    private let deadlineChanged = Latch()

    /// Creates a timer. The result is optional only to match the Linux version, which needs a file descriptor.
    static func make() -> DeadlineTimer? { DeadlineTimer() }

    /// Sets the deadline to `delay` from now, replacing the previous one.
    func arm(after delay: Duration) {
        deadline.withLock { $0 = .now + delay }
        deadlineChanged.open()
    }

    /// Blocks until the deadline has passed, and then clears it.
    func wait() {
        while true {
            let remaining = deadline.withLock { deadline -> Duration? in
                let remaining = deadline.map { $0 - .now }
                if let remaining, remaining <= .zero { deadline = nil }
                return remaining
            }
            guard let remaining else {
                deadlineChanged.wait()
                continue
            }
            if remaining <= .zero { return }
            // The deadline includes time during which the machine is suspended, but the timeout of a latch does not.
            // Therefore check the clock at least once a second.
            deadlineChanged.wait(atMost: min(remaining, .seconds(1)))
        }
    }
}
#endif
