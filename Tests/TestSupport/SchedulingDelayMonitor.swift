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
        /// When the monitor's thread should next run. A test can resume from a stall before that thread does.
        var due = ContinuousClock.now + SchedulingDelayMonitor.step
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
                usleep(UInt32(Self.step.milliseconds * 1000))
                let needsProbeTask: Bool
                (isStopped, needsProbeTask) = state.withLock { state in
                    state.worst = max(state.worst, .now - state.due)
                    state.due = .now + Self.step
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
        state.withLock { state in
            state.isStopped ? state.worst : max(state.worst, .now - min(state.due, state.probeTaskStart ?? state.due))
        }
    }

    /// Checks a bound on which safety depends. A stall excuses an overrun only if it was long enough to explain it.
    package func expectDelay(
        _ delay: Duration, below bound: Duration, sourceLocation: SourceLocation = #_sourceLocation
    ) {
        // Several threads run one after another, and each of them may have been delayed.
        #expect(delay < bound + worst * 4, sourceLocation: sourceLocation)
        #expect(delay < bound, .timing, sourceLocation: sourceLocation)
    }

    package func stop() {
        state.withLock { $0.isStopped = true }
    }
}
