import Dispatch
import TestSupport

/// A serial task executor that shows whether its tasks have run since an earlier check.
final class CountingExecutor: TaskExecutor {
    /// Increases with each job. A test can count other activity in it too.
    let activity = Counter()
    private let queue = DispatchQueue(label: "counting-executor", target: .global())

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        activity.add()
        queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }

    /// Waits until the jobs that have been enqueued so far have run.
    func flush() async {
        await withCheckedContinuation { continuation in queue.async { continuation.resume() } }
    }
}
