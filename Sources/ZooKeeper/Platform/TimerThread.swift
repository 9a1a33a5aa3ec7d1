import _ZooKeeperMutex

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// A thread that runs timers for the whole process, independently of Swift's cooperative pool.
///
/// While that pool was busy, a task's 100 ms timer was measured to fire after 3.1 s, which is too late for a lock.
///
/// Deadlines use `ContinuousClock`, so they include time during which the machine is suspended. Timer bodies run on
/// this thread and must not block.
package final class TimerThread: Sendable {
    package struct ID: Hashable, Sendable { fileprivate let key: TimerHeap<Body>.Key }

    /// A bare closure would need an allocation to be stored in a generic type.
    fileprivate struct Body { let run: @Sendable () -> Void }

    /// Runs all ordinary timers. No timer can fire without the thread, so the first access blocks until it has started.
    package static let shared: TimerThread = ordinary.started()

    /// Runs only the timers that stop holders, so that no other work can make one outlive its lease.
    ///
    /// Its bodies must not run a state machine, metrics, logging or application code, and may lock only mutexes that are
    /// never held during any of those.
    package static let leaseDeadlines: TimerThread = urgent.started()

    private static let ordinary: TimerThread = TimerThread(name: "zk-timer")
    private static let urgent: TimerThread = TimerThread(name: "zk-lease")

    private struct State {
        var timers = TimerHeap<Body>()
        var isRunning = false
        var armed: Uptime?
        /// The underlying timer, or `nil` until the process has a free file descriptor for it.
        var deadlineTimer: DeadlineTimer?
    }

    /// The longest delay for the underlying timer, about a year. For a later deadline, it is armed again after that
    /// time. The limit is needed because a `Duration` can exceed the range of its `components`.
    private static let longestSleep = Duration.seconds(1 << 25)

    private let state = PthreadLocked(State())
    private let name: String

    private init(name: String) { self.name = name }

    /// Starts both threads unless they are running, and returns whether they are running now.
    static func startIfPossible() -> Bool { ordinary.start() && urgent.start() }

    private func start() -> Bool {
        state.withLock { state in
            if !state.isRunning { state.isRunning = DetachedThread.startNow(name) { self.run() } }
            return state.isRunning
        }
    }

    private func started() -> TimerThread {
        while !start() { usleep(10_000) }
        return self
    }

    /// Runs `body` on the timer thread at `due`, or as soon as possible if that time has passed.
    @discardableResult
    package func schedule(at due: ContinuousClock.Instant, _ body: @escaping @Sendable () -> Void) -> ID {
        schedule(atUptime: Uptime(due), body)
    }

    package func schedule(atUptime due: Uptime, _ body: @escaping @Sendable () -> Void) -> ID {
        state.withLock { state in
            let key = state.timers.insert(Body(run: body), due: due)
            if state.armed.map({ due < $0 }) ?? true { arm(due, &state) }
            return ID(key: key)
        }
    }

    /// Cancels a timer. Its body will not start after this call, but may already be running.
    package func cancel(_ id: ID) {
        // Release the closure outside the lock, because it may be the last owner of an object whose deinit schedules a
        // timer.
        let body = state.withLock { $0.timers.remove(id.key) }
        _ = body
    }

    private func arm(_ due: Uptime, _ state: inout State) {
        state.armed = due
        state.deadlineTimer?.arm(after: min(max(.nanoseconds(1), due - .now), Self.longestSleep))
    }

    private func run() {
        let timer = makeDeadlineTimer()
        state.withLock { $0.deadlineTimer = timer }
        fireDue()
        while true {
            timer.wait()
            fireDue()
        }
    }

    /// Creates the underlying timer. While the process has no free file descriptor, polls for due timers every 10 ms.
    private func makeDeadlineTimer() -> DeadlineTimer {
        while true {
            if let timer = DeadlineTimer.make() { return timer }
            usleep(10_000)
            fireDue()
        }
    }

    private func fireDue() {
        while true {
            let body = state.withLock { state -> Body? in
                if let body = state.timers.popDue(at: .now) { return body }
                state.armed = nil
                // With thousands of timeouts, waking for each one would cost more than running it.
                let pause = Duration.milliseconds(state.timers.count > 1_000 ? 2 : 0)
                if let next = state.timers.earliest { arm(max(next, .now + pause), &state) }
                return nil
            }
            guard let body else { return }
            body.run()
        }
    }
}
