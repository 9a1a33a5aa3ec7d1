import Glibc

/// A joinable thread that is started before the multi-threaded C client needs it, and waits for its work.
///
/// The C client aborts the process if it cannot start a thread. Starting the threads first turns that into an error,
/// even while other code competes for the last ones.
struct ReservedThread: Sendable {
    /// `@unchecked Sendable`: `work` is written before `isDecided` is opened, and read after that.
    private final class Job: @unchecked Sendable {
        let isDecided = Latch()
        var work: (routine: SystemCalls.ThreadRoutine, argument: UnsafeMutableRawPointer?)?
    }

    let id: pthread_t
    private let job = Job()

    /// Starts the thread; `nil` if the process cannot start another one. Call ``run(_:_:)`` or ``release()`` once.
    init?() {
        // Retained for the thread, which takes the reference over.
        let context = Unmanaged.passRetained(job)
        var id = pthread_t()
        let status = pthread_create(
            &id, nil,
            { context in
                guard let context else { return nil }
                let job = Unmanaged<Job>.fromOpaque(context).takeRetainedValue()
                job.isDecided.wait()
                return job.work.flatMap { $0.routine($0.argument) }
            }, context.toOpaque())
        guard status == 0 else {
            context.release()
            return nil
        }
        self.id = id
    }

    /// Makes the thread call `routine`. The caller has to join or detach it.
    func run(_ routine: SystemCalls.ThreadRoutine, _ argument: UnsafeMutableRawPointer?) {
        job.work = (routine, argument)
        job.isDecided.open()
    }

    /// Ends the thread without giving it work.
    func release() {
        job.isDecided.open()
        pthread_join(id, nil)
    }
}
