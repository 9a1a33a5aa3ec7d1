import ZooKeeper
import _ZooKeeperMutex

/// A task executor with a dedicated thread, for tasks that block or are CPU-bound for a long time.
///
/// Swift's cooperative pool has one thread per CPU, so on a two-core machine two such tests would stall all others.
package final class ThreadExecutor: TaskExecutor {
    private let state = Locked((jobs: [UnownedJob](), isRunning: false))

    package init() {}

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let isIdle = state.withLock { state in
            state.jobs.append(job)
            defer { state.isRunning = true }
            return !state.isRunning
        }
        if isIdle { DetachedThread.start("test") { [self] in run() } }
    }

    private func run() {
        while let job = next() { job.runSynchronously(on: asUnownedTaskExecutor()) }
    }

    private func next() -> UnownedJob? {
        state.withLock { state in
            guard !state.jobs.isEmpty else {
                state.isRunning = false
                return nil
            }
            return state.jobs.removeFirst()
        }
    }
}
