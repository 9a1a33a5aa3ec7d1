#if canImport(Glibc)
import Glibc

/// A joinable thread that is started before the multi-threaded C client needs it, and then waits for work.
///
/// The C client aborts the process if it cannot start a thread. Starting its threads in advance turns that crash into
/// an error, even if other code is competing for the last available threads.
struct ReservedThread: Sendable {
    typealias Routine = @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer?

    /// `@unchecked Sendable`: `work` is written before `isReady` is opened, and read after that.
    private final class Job: @unchecked Sendable {
        let prepare: @Sendable () -> Void
        let isReady = Latch()
        var work: (routine: Routine, argument: UnsafeMutableRawPointer?)?

        init(prepare: @escaping @Sendable () -> Void) { self.prepare = prepare }
    }

    let id: pthread_t
    private let job: Job

    /// Starts the thread, or returns `nil` if the process cannot start another. Call either ``run(_:_:)`` or
    /// ``release()`` exactly once.
    ///
    /// - Parameter prepare: Runs on the new thread before anything else.
    init?(prepare: @escaping @Sendable () -> Void) {
        job = Job(prepare: prepare)
        // The new thread takes ownership of this reference.
        let context = Unmanaged.passRetained(job)
        var id = pthread_t()
        let status = pthread_create(
            &id, nil,
            { context in
                guard let context else { return nil }
                let job = Unmanaged<Job>.fromOpaque(context).takeRetainedValue()
                job.prepare()
                job.isReady.wait()
                return job.work.flatMap { $0.routine($0.argument) }
            }, context.toOpaque())
        guard status == 0 else {
            context.release()
            return nil
        }
        self.id = id
    }

    /// Makes the thread call `routine`. The caller must join or detach the thread.
    func run(_ routine: Routine, _ argument: UnsafeMutableRawPointer?) {
        job.work = (routine, argument)
        job.isReady.open()
    }

    /// Ends the thread without giving it work.
    func release() {
        job.isReady.open()
        pthread_join(id, nil)
    }
}
#endif
