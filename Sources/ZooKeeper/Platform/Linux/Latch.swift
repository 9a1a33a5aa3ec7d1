#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// A counting semaphore that lets one thread wait for another. Each call of ``open()`` ends one wait.
///
/// Use it only on threads that may block; tasks use ``Promise``.
///
/// `@unchecked Sendable`: POSIX semaphores are thread-safe.
final class Latch: @unchecked Sendable {
    private let semaphore = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

    init() {
        sem_init(semaphore, 0, 0)
    }

    deinit {
        sem_destroy(semaphore)
        semaphore.deallocate()
    }

    func open() {
        sem_post(semaphore)
    }

    func wait() {
        while sem_wait(semaphore) != 0 && errno == EINTR {}
    }

    /// Blocks until the latch is opened or `limit` has elapsed.
    func wait(atMost limit: Duration) { _ = waitForOpening(atMost: limit) }

    /// Blocks until the latch is opened or `limit` has elapsed, and returns whether it was opened.
    func waitForOpening(atMost limit: Duration) -> Bool {
        var due = timespec()
        clock_gettime(CLOCK_MONOTONIC, &due)
        let nanoseconds = due.tv_nsec + Int(limit.milliseconds % 1000) * 1_000_000
        due.tv_sec += Int(limit.milliseconds / 1000) + nanoseconds / 1_000_000_000
        due.tv_nsec = nanoseconds % 1_000_000_000
        while sem_clockwait(semaphore, CLOCK_MONOTONIC, &due) != 0 {
            guard errno == EINTR else { return false }
        }
        return true
    }
}
#endif
