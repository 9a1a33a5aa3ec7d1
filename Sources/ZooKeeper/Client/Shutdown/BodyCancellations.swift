import _ZooKeeperMutex

/// Cancels the tasks of a client's bodies, on threads that the client does not depend on.
///
/// Cancellation handlers run application code, which must not be able to block the event loop or a timer thread. When
/// a lease ends, all holders of the session are cancelled together, and starting a thread for each would delay the last
/// ones past the end of the lease. One thread therefore cancels them in turn, and more threads join it only if it falls
/// behind.
package final class BodyCancellations: Sendable {
    private enum Job {
        case cancel(Task<Void, any Error>)
        case notify(@Sendable () -> Void)
    }

    private struct State {
        var queue: ArraySlice<Job> = []
        /// The number of jobs that threads have taken from the queue so far.
        var takenCount = 0
        var threadCount = 0
        var isCheckScheduled = false
        /// The number of cancellations that have been announced but not yet delivered.
        var pendingCount = 0
        var delivered: Promise<Void>?
    }

    private let state = PthreadLocked(State())
    private let checkInterval: Duration

    /// - Parameter checkInterval: How long tasks may stay in the queue before more threads are started. It must
    ///   exceed the scheduler's usual delay on a busy machine, which would look like a blocked handler.
    init(checkInterval: Duration = .milliseconds(10)) { self.checkInterval = checkInterval }

    /// Announces one call of ``deliver(to:)``, so that ``waitUntilDelivered()`` waits for it.
    func announce() {
        state.withLock { state in
            state.pendingCount += 1
            state.delivered = state.delivered ?? Promise()
        }
    }

    /// Cancels `task` on another thread. Never blocks.
    func deliver(to task: Task<Void, any Error>) { enqueue(.cancel(task)) }

    /// Runs `notify` like a cancellation. Use it for work that can block, such as resuming a task that is running a
    /// cancellation handler.
    package func deliver(_ notify: @escaping @Sendable () -> Void) {
        announce()
        enqueue(.notify(notify))
    }

    private func enqueue(_ job: Job) {
        let needsThread = state.withLock { state in
            state.queue.append(job)
            guard state.threadCount == 0 else {
                scheduleCheck(&state)
                return false
            }
            state.threadCount = 1
            return true
        }
        // At a lease's deadline, this waits until all jobs are queued. A thread that started earlier would empty the queue
        // and exit, so that nearly every job would need a new one.
        if needsThread { TimerThread.leaseDeadlines.schedule(at: .now) { self.startThread() } }
    }

    /// Returns when every announced cancellation has been delivered, or when the calling task is cancelled.
    package func waitUntilDelivered() async {
        _ = await state.withLock(\.delivered)?.valueUnlessCancelled()
    }

    private func startThread() {
        DetachedThread.start("zk-stop", retryingOn: .leaseDeadlines) { [self] in
            while let job = takeNext() {
                switch job {
                case .cancel(let task): task.cancel()
                case .notify(let notify): notify()
                }
                let delivered = state.withLock { state in
                    state.pendingCount -= 1
                    return state.pendingCount == 0 ? state.delivered.take() : nil
                }
                delivered?.resolve(())
            }
        }
    }

    /// Returns the next job, or `nil` if the calling thread must exit.
    private func takeNext() -> Job? {
        state.withLock { state in
            guard let job = state.queue.popFirst() else {
                // A slice retains the elements that were removed from it.
                state.queue = []
                state.threadCount -= 1
                return nil
            }
            state.takenCount += 1
            return job
        }
    }

    private func scheduleCheck(_ state: inout State) {
        guard !state.isCheckScheduled else { return }
        state.isCheckScheduled = true
        TimerThread.leaseDeadlines.schedule(at: .now + checkInterval) { [self, taken = state.takenCount] in
            addThreads(takenBefore: taken)
        }
    }

    /// Adds one thread if the handlers are slow, or doubles the number of threads if handlers are blocking all of them.
    private func addThreads(takenBefore: Int) {
        let count = state.withLock { state in
            state.isCheckScheduled = false
            // Threads that each finish many jobs per interval are not blocked. More of them would only compete for
            // the CPUs, and for any mutex that the handlers share.
            let taken = state.takenCount - takenBefore
            let count = min(state.queue.count, taken == 0 ? state.threadCount : taken < 40 * state.threadCount ? 1 : 0)
            state.threadCount += count
            if !state.queue.isEmpty { scheduleCheck(&state) }
            return count
        }
        for _ in 0..<count { startThread() }
    }
}
