/// Runs synchronous code in a task of its own, on the calling thread.
///
/// Binding a task-local value takes the runtime's status lock of the current task. In a cancellation handler, that is the
/// task which has called `cancel()`. Another thread can hold its lock while it waits for this one, so a handler must
/// leave any binding to an inline task. No other thread can reach such a task, so its lock is always free.
package enum InlineTask {
    private final class Executor: TaskExecutor {
        func enqueue(_ job: consuming ExecutorJob) { job.runSynchronously(on: asUnownedTaskExecutor()) }
    }

    private static let executor: Executor = Executor()

    /// Runs `body` with the caller's task-local values, and returns when it has finished.
    package static func run(_ body: @escaping @Sendable () -> Void) {
        Task(executorPreference: executor) { body() }
    }
}
