internal import CZooKeeper
import Glibc

/// Runs blocking work on a thread of its own: closing a C handle, resolving host names, waiting for timers.
///
/// Such work must run neither on Swift's cooperative pool, whose few threads may all be busy, nor on the event loop.
package enum DetachedThread {
    private final class Job {
        let name: String
        let body: @Sendable () -> Void

        init(name: String, body: @escaping @Sendable () -> Void) {
            self.name = name
            self.body = body
        }
    }

    /// Runs `body` on a new thread. If the process cannot start one, tries again until it can.
    ///
    /// - Parameter name: the name in `ps -L` and debuggers. The kernel keeps 15 bytes of it.
    package static func start(_ name: String, _ body: @escaping @Sendable () -> Void) {
        guard !startNow(name, body) else { return }
        TimerThread.shared.schedule(at: .now + .milliseconds(50)) { start(name, body) }
    }

    /// Runs `body` on a new thread or, if the process cannot start one, on the cooperative pool.
    ///
    /// This is for brief work that frees threads, which must not wait for a free one.
    static func startOrBorrow(_ name: String, _ body: @escaping @Sendable () -> Void) {
        if !startNow(name, body) { Task.detached { body() } }
    }

    /// Runs `body` on a new thread at once, or not at all.
    ///
    /// - Returns: whether a thread was available. If not, `errno` is `EAGAIN`.
    static func startNow(_ name: String, _ body: @escaping @Sendable () -> Void) -> Bool {
        let job = Unmanaged.passRetained(Job(name: name, body: body))
        var attributes = pthread_attr_t()
        pthread_attr_init(&attributes)
        defer { pthread_attr_destroy(&attributes) }
        pthread_attr_setdetachstate(&attributes, Int32(PTHREAD_CREATE_DETACHED))
        var thread = pthread_t()
        let status = pthread_create(
            &thread, &attributes,
            { context in
                guard let context else { return nil }
                let job = Unmanaged<Job>.fromOpaque(context).takeRetainedValue()
                czk_name_thread(job.name)
                job.body()
                return nil
            }, job.toOpaque())
        guard status != 0 else { return true }
        job.release()
        errno = EAGAIN
        return false
    }
}
