import Locking
import Testing
import ZooKeeper

#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// Measures how late threads and tasks are that want to run: what a test of time cannot know otherwise. Tasks share a few threads, so one that
/// computes makes the others late while every thread is in time.
package final class Lateness: Sendable {
    private struct State {
        var worst = Duration.zero
        var isOver = false
        /// When the task was started that has not run yet.
        var taskIsDue: ContinuousClock.Instant?
    }

    private let state = Locked(State())
    private static let step = Duration.milliseconds(10)

    /// Measures from now on, until ``stop()``.
    package init() {
        DetachedThread.start("lateness") { [self] in
            var isOver = false
            while !isOver {
                let due = ContinuousClock.now + Self.step
                usleep(UInt32(Self.step.milliseconds * 1000))
                let isTaskNeeded: Bool
                (isOver, isTaskNeeded) = state.withLock { state in
                    state.worst = max(state.worst, .now - due)
                    guard !state.isOver, state.taskIsDue == nil else { return (state.isOver, false) }
                    state.taskIsDue = .now
                    return (false, true)
                }
                if isTaskNeeded { Task.detached { [self] in taskRuns() } }
            }
        }
    }

    private func taskRuns() {
        state.withLock { state in
            if let due = state.taskIsDue { state.worst = max(state.worst, .now - due) }
            state.taskIsDue = nil
        }
    }

    /// By how much a thread or a task was late at most, up to now.
    package var worst: Duration {
        state.withLock { state in max(state.worst, state.taskIsDue.map { .now - $0 } ?? .zero) }
    }

    package func stop() {
        state.withLock { $0.isOver = true }
    }
}
