#if canImport(Glibc)
import FoundationEssentials
import Glibc
import Testing

/// Keeps the whole process from starting threads, so use it only in exit tests.
package enum ThreadLimit {
    package static func impose() throws {
        // No thread can get a stack of this size. Unlike `RLIMIT_NPROC`, this also affects root.
        try setDefaultStackSize(1 << 60)
        var thread = pthread_t()
        try #require(pthread_create(&thread, nil, { _ in nil }, nil) != 0)
    }

    package static func lift() throws { try setDefaultStackSize(8 << 20) }

    /// Makes Dispatch start all threads of the cooperative pool. A thread that cannot start another retries indefinitely.
    package static func fillCooperativePool() async {
        let (width, running) = (ProcessInfo.processInfo.activeProcessorCount, Counter())
        let deadline = ContinuousClock.now + .seconds(10)
        await withDiscardingTaskGroup { group in
            for _ in 0..<width {
                group.addTask {
                    running.add()
                    // Keep this thread busy until every task has one.
                    while running.add(0) < width, ContinuousClock.now < deadline { sched_yield() }
                }
            }
        }
    }

    private static func setDefaultStackSize(_ size: Int) throws {
        typealias SetDefault = @convention(c) (UnsafePointer<pthread_attr_t>) -> Int32
        let setDefault = unsafeBitCast(try #require(dlsym(nil, "pthread_setattr_default_np")), to: SetDefault.self)
        var attributes = pthread_attr_t()
        pthread_attr_init(&attributes)
        pthread_attr_setstacksize(&attributes, size)
        try #require(setDefault(&attributes) == 0)
    }
}
#endif
