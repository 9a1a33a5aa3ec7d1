import Testing
import ZooKeeper
import _ZooKeeperMutex

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Measures how long runnable threads and tasks wait to be scheduled, which a timing-sensitive test cannot otherwise
/// know. Tasks are measured separately because they share a few threads: one CPU-bound task can delay the others even
/// when every thread runs on time.
package final class SchedulingDelayMonitor: Sendable {
    private struct State {
        var worst = Duration.zero
        var isStopped = false
        /// When the pending probe task was created, or `nil` if none is waiting to run.
        var probeTaskStart: ContinuousClock.Instant?
    }

    private let state = Locked(State())
    private static let step = Duration.milliseconds(10)

    /// Starts measuring, and continues until ``stop()`` is called.
    package init() {
        DetachedThread.start("lateness") { [self] in
            var isStopped = false
            while !isStopped {
                let due = ContinuousClock.now + Self.step
                usleep(UInt32(Self.step.milliseconds * 1000))
                let needsProbeTask: Bool
                (isStopped, needsProbeTask) = state.withLock { state in
                    state.worst = max(state.worst, .now - due)
                    guard !state.isStopped, state.probeTaskStart == nil else { return (state.isStopped, false) }
                    state.probeTaskStart = .now
                    return (false, true)
                }
                if needsProbeTask { Task.detached { [self] in probeTaskDidRun() } }
            }
        }
    }

    private func probeTaskDidRun() {
        state.withLock { state in
            if let due = state.probeTaskStart { state.worst = max(state.worst, .now - due) }
            state.probeTaskStart = nil
        }
    }

    /// The longest scheduling delay of a thread or task so far.
    package var worst: Duration {
        state.withLock { state in max(state.worst, state.probeTaskStart.map { .now - $0 } ?? .zero) }
    }

    package func stop() {
        state.withLock { $0.isStopped = true }
    }
}
