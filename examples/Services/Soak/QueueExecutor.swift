import Dispatch

/// Runs tasks on a serial dispatch queue, apart from the cooperative thread pool.
final class QueueExecutor: TaskExecutor {
    private let queue = DispatchQueue(label: "soak.executor")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
