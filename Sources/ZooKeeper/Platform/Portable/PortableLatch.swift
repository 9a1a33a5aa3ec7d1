#if PORTABLE || !canImport(Glibc)
import Dispatch

/// A counting semaphore that lets one thread wait for another. Each call of ``open()`` ends one wait.
///
/// Use it only on threads that may block; tasks use ``Promise``. This version uses Dispatch, because Darwin does not
/// implement unnamed POSIX semaphores.
final class Latch: Sendable {
    private let semaphore = DispatchSemaphore(value: 0)

    func open() { semaphore.signal() }

    func wait() { semaphore.wait() }

    /// Blocks until the latch is opened or `limit` has elapsed.
    func wait(atMost limit: Duration) {
        // Cap the limit at about a year, so that the conversion cannot overflow.
        let microseconds = min(max(.zero, limit), .seconds(1 << 25)) / .microseconds(1)
        _ = semaphore.wait(timeout: .now() + .microseconds(Int(microseconds.rounded(.up))))
    }
}
#endif
