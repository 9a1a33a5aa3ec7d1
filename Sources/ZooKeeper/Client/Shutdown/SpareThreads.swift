import _ZooKeeperMutex

/// Idle threads that cancel bodies if the process cannot start a thread for that.
///
/// A cancellation resumes a task. If Dispatch then fails to start a worker for that task's priority, it blocks the first
/// such thread until it succeeds. There is therefore one thread for each of the four priorities, and one more.
enum SpareThreads {
    private static let count: Int = 5
    private static let state = PthreadLocked((startedCount: 0, work: [@Sendable () -> Void]()))
    private static let hasWork: Latch = Latch()

    /// Starts the threads unless they are running, and returns whether they are running now.
    static func startIfPossible() -> Bool {
        state.withLock { state in
            while state.startedCount < count, DetachedThread.startNow("zk-stop-spare", serve) {
                state.startedCount += 1
            }
            return state.startedCount == count
        }
    }

    /// Runs `work` as soon as one of the threads is free.
    static func run(_ work: @escaping @Sendable () -> Void) {
        state.withLock { $0.work.append(work) }
        hasWork.open()
    }

    @Sendable private static func serve() {
        while true {
            hasWork.wait()
            state.withLock { $0.work.removeFirst() }()
        }
    }
}
