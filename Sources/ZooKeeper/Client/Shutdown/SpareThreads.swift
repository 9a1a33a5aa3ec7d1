import _ZooKeeperMutex

/// Idle threads that cancel bodies if the process cannot start a thread for that.
///
/// There are two, because Dispatch can block one. A cancellation resumes a task, and the first thread that then fails to
/// start a worker of the cooperative pool keeps retrying.
enum SpareThreads {
    private static let count: Int = 2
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
