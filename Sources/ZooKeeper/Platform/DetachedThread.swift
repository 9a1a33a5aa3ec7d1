#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Runs blocking work on a dedicated thread, such as closing a C handle, resolving host names or waiting for timers.
///
/// Such work must not run on the event loop or on Swift's cooperative pool, whose few threads may all be busy.
package enum DetachedThread {
    private final class Job {
        let name: String
        let body: @Sendable () -> Void

        init(name: String, body: @escaping @Sendable () -> Void) {
            self.name = name
            self.body = body
        }
    }

    /// The CPU time that the calling thread has used.
    static var cpuTime: Duration {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }

    /// Runs `body` on a new thread. If the process cannot start one, retries every 50 ms until it can.
    ///
    /// - Parameter name: The name that `ps -L` and debuggers show. Linux keeps its first 15 bytes.
    package static func start(_ name: String, _ body: @escaping @Sendable () -> Void) {
        guard !startNow(name, body) else { return }
        TimerThread.shared.schedule(at: .now + .milliseconds(50)) { start(name, body) }
    }

    /// Runs `body` on a new thread or, if the process cannot start one, on the cooperative pool.
    ///
    /// Use this for brief work that frees other threads, and therefore must not wait until a thread is available.
    static func startOrBorrow(_ name: String, _ body: @escaping @Sendable () -> Void) {
        if !startNow(name, body) { Task.detached { body() } }
    }

    /// Tries once to run `body` on a new thread.
    ///
    /// - Returns: Whether the thread was started. If not, `errno` is `EAGAIN`.
    static func startNow(_ name: String, _ body: @escaping @Sendable () -> Void) -> Bool {
        let job = Unmanaged.passRetained(Job(name: name, body: body))
        let attributes = UnsafeMutablePointer<pthread_attr_t>.allocate(capacity: 1)
        defer { attributes.deallocate() }
        pthread_attr_init(attributes)
        defer { pthread_attr_destroy(attributes) }
        pthread_attr_setdetachstate(attributes, Int32(PTHREAD_CREATE_DETACHED))
        #if canImport(Glibc)
        var thread = pthread_t()
        #else
        var thread: pthread_t?
        // The default stack is only 512 KiB on Darwin and 128 KiB with musl. Use the size that is usual with glibc.
        pthread_attr_setstacksize(attributes, 8 << 20)
        #endif
        let status = pthread_create(
            &thread, attributes,
            { context in
                // The parameter is optional in Glibc, but not in Darwin.
                guard let context = context as UnsafeMutableRawPointer? else { return nil }
                let job = Unmanaged<Job>.fromOpaque(context).takeRetainedValue()
                CurrentThread.name = job.name
                job.body()
                return nil
            }, job.toOpaque())
        guard status != 0 else { return true }
        job.release()
        errno = EAGAIN
        return false
    }
}
