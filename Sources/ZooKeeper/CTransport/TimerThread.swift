internal import CZooKeeper
import Glibc
import Locking

/// One thread for the deadlines of the whole process, separate from Swift's cooperative pool. While that pool was busy,
/// a task's timer of 100 ms was measured to fire after 3.1 s, which is too late for a lock.
///
/// The clock is that of `ContinuousClock` (`CLOCK_BOOTTIME`), so time asleep counts. Bodies run on the thread itself
/// and must not block.
package final class TimerThread: Sendable {
    package struct ID: Hashable, Sendable { fileprivate let key: TimerHeap<@Sendable () -> Void>.Key }

    /// No deadline is kept without the thread, so the first use waits until the process can start it.
    package static let shared: TimerThread = {
        while !startIfPossible() { usleep(10_000) }
        return instance
    }()

    private static let instance = TimerThread()

    private struct State {
        var timers = TimerHeap<@Sendable () -> Void>()
        var isRunning = false
        var armed: Uptime?
        /// The kernel's timer; `nil` until the process has a descriptor to spare.
        var descriptor: Int32?
    }

    /// The longest time that the kernel's timer is set to, about a year. A timer that is due later is set again then.
    /// (A `Duration` may be longer than its `components` can express.)
    private static let longestSleep = Duration.seconds(1 << 25)

    private let state = Locked(State())

    private init() {}

    /// Starts the thread unless it is running, and returns whether it is running now.
    static func startIfPossible() -> Bool {
        instance.state.withLock { state in
            if !state.isRunning { state.isRunning = DetachedThread.startNow("zk-timer") { instance.run() } }
            return state.isRunning
        }
    }

    /// Runs `body` on the timer thread at `due`, or at once if that has passed.
    @discardableResult
    package func schedule(at due: ContinuousClock.Instant, _ body: @escaping @Sendable () -> Void) -> ID {
        let due = Uptime(due)
        return state.withLock { state in
            let key = state.timers.insert(body, due: due)
            if state.armed.map({ due < $0 }) ?? true { arm(due, &state) }
            return ID(key: key)
        }
    }

    /// Cancels a timer. Its body does not start after this, but may be running already.
    package func cancel(_ id: ID) {
        // Released outside the lock, since the closure may be the last owner of something whose deinit schedules again.
        let body = state.withLock { $0.timers.remove(id.key) }
        _ = body
    }

    private func arm(_ due: Uptime, _ state: inout State) {
        state.armed = due
        guard let descriptor = state.descriptor else { return }
        let (seconds, attoseconds) = min(max(.nanoseconds(1), due - .now), Self.longestSleep).components
        // A time of zero would disarm the timer.
        var specification = itimerspec()
        specification.it_value = timespec(tv_sec: Int(seconds), tv_nsec: max(1, Int(attoseconds / 1_000_000_000)))
        timerfd_settime(descriptor, 0, &specification, nil)
    }

    private func run() {
        let descriptor = kernelTimer()
        state.withLock { $0.descriptor = descriptor }
        fireDue()
        while true {
            var expirations: UInt64 = 0
            _ = read(descriptor, &expirations, MemoryLayout<UInt64>.size)
            fireDue()
        }
    }

    /// Creates the kernel's timer. While the process has no free descriptor, looks at the clock instead.
    private func kernelTimer() -> Int32 {
        while true {
            let descriptor = timerfd_create(CLOCK_BOOTTIME, Int32(TFD_CLOEXEC))
            if descriptor >= 0 { return descriptor }
            usleep(10_000)
            fireDue()
        }
    }

    private func fireDue() {
        while true {
            let body = state.withLock { state -> (@Sendable () -> Void)? in
                if let body = state.timers.popDue(at: .now) { return body }
                state.armed = nil
                if let next = state.timers.earliest { arm(next, &state) }
                return nil
            }
            guard let body else { return }
            body()
        }
    }
}
