import Dispatch
import FoundationEssentials
import Glibc
import ZooKeeper
import _ZooKeeperMutex

/// Runs long computations on dedicated threads.
///
/// Swift's cooperative thread pool has one thread per core. A long computation on that pool would delay all other
/// tasks, including timing-sensitive tests of other targets that run at the same time.
enum Background {
    /// One thread in a debug build, where other tests run concurrently. One per core in a release build, where the
    /// simulation runs alone.
    static let threads = Budget.isFull ? ProcessInfo.processInfo.activeProcessorCount : 1

    /// Runs `work` on a new low-priority thread.
    static func run<Result: Sendable>(_ work: @escaping @Sendable () -> Result) async -> Result {
        await withCheckedContinuation { continuation in
            DetachedThread.start("simulation") {
                // On Linux, this sets the priority of the current thread and of the threads that it starts.
                setpriority(Int32(PRIO_PROCESS.rawValue), 0, 10)
                continuation.resume(returning: work())
            }
        }
    }

    /// Processes each part concurrently on its own thread and returns the results in the order of `parts`. This method
    /// blocks, so call it only inside ``run(_:)``.
    static func map<Part: Sendable, Result: Sendable>(
        _ parts: [Part], _ work: @escaping @Sendable (Part) -> Result
    ) -> [Result] {
        guard parts.count > 1 else { return parts.map(work) }
        let store = WorkStore<Part, Result>(parts)
        let group = DispatchGroup()
        for index in parts.indices {
            group.enter()
            DetachedThread.start("simulation") {
                store.work(at: index, work)
                group.leave()
            }
        }
        group.wait()
        return store.results
    }

    /// Stores the inputs and results. Each input is removed when work on it starts, so that it can be freed as soon as
    /// that work is done.
    private final class WorkStore<Part: Sendable, Result: Sendable>: Sendable {
        private let parts: Locked<[Part?]>
        private let done: Locked<[Int: Result]>

        init(_ parts: [Part]) {
            self.parts = Locked(parts)
            done = Locked([:])
        }

        func work(at index: Int, _ work: (Part) -> Result) {
            let part = parts.withLock { $0[index].take() }
            guard let part else { return }
            let result = work(part)
            done.withLock { $0[index] = result }
        }

        var results: [Result] { done.withLock { done in done.keys.sorted().compactMap { done[$0] } } }
    }
}
