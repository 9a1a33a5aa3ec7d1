import _ZooKeeperMutex

/// Cancels the tasks of a client's bodies, on threads that the client does not depend on.
///
/// Cancellation handlers run application code, which must not be able to block the event loop or a timer thread. When
/// a lease ends, all holders of the session are cancelled together, and starting a thread for each would delay the last
/// ones past the end of the lease. One thread therefore cancels them in turn, and more threads join it only if it falls
/// behind; see ``CancellationPace``. If the process cannot start a thread, the ``SpareThreads`` do the work.
package final class BodyCancellations: Sendable {
    private enum Job {
        case cancel(Task<Void, any Error>, RunningBody?)
        case notify(@Sendable () -> Void)
    }

    private struct State {
        var queue: ArraySlice<Job> = []
        /// When the queue was last empty.
        var queuedSince: Uptime = .now
        var pace: CancellationPace = CancellationPace()
        /// The number of threads that the latest check has requested, and that have not been started yet.
        var wantedCount: Int = 0
        var awaitsSpareThread: Bool = false
        /// The spare threads that have been requested and have not finished. While there is one, the shortage is not brief.
        var spareCount: Int = 0
        var nextCheck: Uptime?
        /// The number of cancellations that have been announced but not yet delivered.
        var pendingCount = 0
        var delivered: Promise<Void>?
    }

    private let state = PthreadLocked(State())
    private let checkInterval: Duration
    private let cpuTime: @Sendable () -> Duration

    /// - Parameters:
    ///   - checkInterval: How long tasks may stay in the queue before more threads are started. It must
    ///     exceed the scheduler's usual delay on a busy machine, which would look like a blocked handler.
    ///   - cpuTime: Returns the CPU time that the calling thread has used.
    init(
        checkInterval: Duration = .milliseconds(10),
        cpuTime: @escaping @Sendable () -> Duration = { DetachedThread.cpuTime }
    ) {
        self.checkInterval = checkInterval
        self.cpuTime = cpuTime
    }

    /// The session's stop margin, up to ``CancellationPace/longestMargin``.
    package var stopMargin: Duration { state.withLock { $0.pace.stopMargin } }

    func setStopMargin(_ margin: Duration) { state.withLock { $0.pace.stopMargin = margin } }

    /// Announces one call of ``deliver(to:)``, so that ``waitUntilDelivered()`` waits for it.
    func announce() {
        state.withLock { state in
            state.pendingCount += 1
            state.delivered = state.delivered ?? Promise()
        }
    }

    /// Cancels `task` on another thread. Never blocks.
    func deliver(to task: Task<Void, any Error>, of body: RunningBody? = nil) { enqueue(.cancel(task, body)) }

    /// Runs `notify` like a cancellation. Use it for work that can block, such as resuming a task that is running a
    /// cancellation handler.
    package func deliver(_ notify: @escaping @Sendable () -> Void) {
        announce()
        enqueue(.notify(notify))
    }

    private func enqueue(_ job: Job) {
        state.withLock { state in
            if state.queue.isEmpty { state.queuedSince = .now }
            state.queue.append(job)
            // At a lease's deadline, the first check waits until all jobs are queued. A thread that started earlier would
            // empty the queue and exit, so that nearly every job would need a new one.
            scheduleCheck(after: state.pace.threadCount == 0 ? .zero : checkInterval, &state)
        }
    }

    /// Returns when every announced cancellation has been delivered, or when the calling task is cancelled.
    package func waitUntilDelivered() async {
        _ = await state.withLock(\.delivered)?.valueUnlessCancelled()
    }

    /// Runs the queued cancellations and notifications on the calling thread, until none is left.
    ///
    /// It records their number and CPU time, from which the next check decides whether more threads would help.
    private func work() {
        var reading = (at: Uptime.now, cpuTime: cpuTime())
        while let job = takeNext() {
            switch job {
            case .cancel(let task, let body): body?.stop(task) ?? task.cancel()
            case .notify(let notify): notify()
            }
            // Each reading is a system call, so quick jobs share one. Each thread's total lags by up to 1 ms.
            let previous = reading.cpuTime
            if Uptime.now - reading.at >= .milliseconds(1) { reading = (.now, cpuTime()) }
            let used = reading.cpuTime - previous
            let allDelivered = state.withLock { state in
                state.pace.finished = (state.pace.finished.count + 1, state.pace.finished.cpuTime + used)
                state.pendingCount -= 1
                return state.pendingCount == 0 ? state.delivered.take() : nil
            }
            allDelivered?.resolve(())
        }
    }

    /// Returns the next job, or `nil` if the calling thread must exit.
    private func takeNext() -> Job? {
        state.withLock { state in
            guard let job = state.queue.popFirst() else {
                // A slice retains the elements that were removed from it.
                state.queue = []
                state.pace.threadCount -= 1
                return nil
            }
            return job
        }
    }

    /// Begins an interval that ends with a check, unless an earlier check is scheduled.
    private func scheduleCheck(after delay: Duration, _ state: inout State) {
        let start = Uptime.now
        let due = start + delay
        guard state.nextCheck.map({ due < $0 }) ?? true else { return }
        state.nextCheck = due
        state.pace.finished = (0, .zero)
        _ = TimerThread.leaseDeadlines.schedule(atUptime: due) { self.check(intervalFrom: start, to: due) }
    }

    /// Decides from the progress since `start` how many more threads the queued cancellations need, and starts them.
    private func check(intervalFrom start: Uptime, to due: Uptime) {
        state.withLock { state in
            // This check is obsolete if one with an earlier due time has replaced it.
            guard state.nextCheck == due else { return }
            state.nextCheck = nil
            state.wantedCount = state.pace.threadsToAdd(
                waitingCount: state.queue.count, interval: .now - start, delay: .now - state.queuedSince)
            if !state.queue.isEmpty { scheduleCheck(after: checkInterval, &state) }
        }
        // Starting thousands of threads here would delay other sessions' deadlines, so the first starts the rest.
        _ = startWantedThread(startsOthers: true)
    }

    /// Starts one thread that runs jobs. Returns whether a thread was still wanted, and could be started.
    ///
    /// - Parameter startsOthers: Whether the new thread first starts all other wanted threads.
    private func startWantedThread(startsOthers: Bool) -> Bool {
        let isWanted = state.withLock { state in
            guard state.wantedCount > 0, !state.queue.isEmpty else { return false }
            state.wantedCount -= 1
            state.pace.threadCount += 1
            return true
        }
        guard isWanted else { return false }
        let isStarted = DetachedThread.startNow("zk-stop") { [self] in
            var startsAnother = startsOthers
            while startsAnother { startsAnother = startWantedThread(startsOthers: false) }
            work()
        }
        if !isStarted { requestSpareThread() }
        return isStarted
    }

    /// Replaces a thread that could not be started with one of the spare threads, which were started in advance. They
    /// may be blocked, so only one request waits for them.
    private func requestSpareThread() {
        state.withLock { state in
            // If Dispatch cannot start a worker for a cancelled task, it stalls that task for a second. If threads are
            // only briefly unavailable, leaving the cancellation to a later check therefore stops the body sooner.
            let isUsingSpareThreads = state.spareCount > 0
            let isShortageLasting = isUsingSpareThreads || Uptime.now - state.queuedSince >= state.pace.stopMargin / 2
            guard isShortageLasting, !state.awaitsSpareThread else {
                // The caller has already counted the thread, which is now not replaced.
                state.pace.threadCount -= 1
                return
            }
            state.awaitsSpareThread = true
            state.spareCount += 1
            SpareThreads.run { [self] in
                self.state.withLock { $0.awaitsSpareThread = false }
                work()
                self.state.withLock { $0.spareCount -= 1 }
            }
        }
    }
}
