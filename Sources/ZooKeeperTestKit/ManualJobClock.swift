import ZooKeeper
public import ZooKeeperLocks
import _ZooKeeperMutex

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// A clock for a `ScheduledJob` or a `JobSet` that moves only when a test moves it.
///
/// Pass it as `ScheduledJob.Options.clock` to every instance of the job. An instance is *idle* while it sleeps on this
/// clock, which it does until its next period or retry. For a set, each running body must sleep on this clock too.
///
/// This type needs no server and no package trait.
public final class ManualJobClock: JobClock {
    private struct Sleeper {
        var deadline: Date
        var wakeUp: Promise<Void>
        let isInstance: Bool = JobSleep.isIdle
        let set: JobSleep.SetInstance? = JobSleep.set
    }

    private struct State {
        var now: Date
        var sleepers: [Sleeper] = []
        /// Resolved when the next task starts to sleep.
        var nextSleeper = Promise<Void>()

        var idleInstanceCount: Int {
            sleepers.count { sleeper in
                guard let set = sleeper.set else { return true }
                return sleeper.isInstance && sleepers.count { !$0.isInstance && $0.set?.id == set.id } >= set.busyJobs
            }
        }

        mutating func move(to date: Date) {
            let isSetBack = date < now
            now = date
            wake { isSetBack || $0.deadline <= date }
        }

        mutating func wake(where isDue: (Sleeper) -> Bool) {
            for sleeper in sleepers where isDue(sleeper) { sleeper.wakeUp.resolve(()) }
            sleepers.removeAll(where: isDue)
        }
    }

    private let state: Locked<State>

    /// Creates a clock that shows `now`.
    public init(now: Date) { state = Locked(State(now: now)) }

    /// The current time.
    ///
    /// Setting it makes the clock jump forwards or backwards, as a corrected system clock does. The job does not run
    /// for the periods in between.
    ///
    /// A jump can also simulate a body that exceeds its `maximumHold`.
    public var now: Date {
        get { state.withLock(\.now) }
        set { state.withLock { $0.move(to: newValue) } }
    }

    /// Advances the clock to `date`, stopping at every period and retry on the way until the job has handled it.
    ///
    /// The clock moves only while all instances are idle, and the method returns when they are idle at `date`. It
    /// therefore does not return while a body hangs, or after `run` has returned because the schedule has ended. Set
    /// ``now`` in those cases. The instances handle any earlier pause, resumption or request before the clock moves.
    ///
    /// Each `run` call or service is one instance, even that of a set. If `instances` is too small, the clock moves while the other
    /// instances are still starting or running, so they skip periods. If it is too large, the call waits until it is
    /// cancelled.
    ///
    /// - Parameters:
    ///   - date: The new time. If it is not after ``now``, the method only waits for the instances to become idle.
    ///   - instances: The number of running instances, of all jobs that use this clock.
    /// - Throws: `CancellationError` if the calling task is cancelled.
    public func advance(to date: Date, instances: Int = 1) async throws {
        var hasWokenInstances = false
        while true {
            try Task.checkCancellation()
            let (nextSleeper, isDone) = state.withLock { state -> (Promise<Void>?, Bool) in
                guard state.idleInstanceCount >= instances else { return (state.nextSleeper, false) }
                guard hasWokenInstances else {
                    // The watch event for an operation may still be on its way to an instance.
                    state.wake(where: \.isInstance)
                    hasWokenInstances = true
                    return (nil, false)
                }
                guard state.now < date else { return (nil, true) }
                state.move(to: state.sleepers.reduce(date) { min($0, $1.deadline) })
                return (nil, false)
            }
            if isDone { return }
            _ = await nextSleeper?.valueUnlessCancelled()
        }
    }

    /// Returns when ``now`` has reached `date` or is set back.
    ///
    /// - Throws: `CancellationError` if the calling task is cancelled first.
    public func sleep(until date: Date) async throws {
        let wakeUp = Promise<Void>()
        state.withLock { state in
            guard date > state.now else {
                wakeUp.resolve(())
                return
            }
            state.sleepers.append(Sleeper(deadline: date, wakeUp: wakeUp))
            state.nextSleeper.resolve(())
            state.nextSleeper = Promise()
        }
        guard await wakeUp.valueUnlessCancelled() == nil else { return }
        state.withLock { $0.sleepers.removeAll { $0.wakeUp === wakeUp } }
        // An instance must not miss that it was woken at the same moment.
        if wakeUp.current == nil { throw CancellationError() }
    }
}
