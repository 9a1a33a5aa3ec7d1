import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// The wall clock that drives a ``ScheduledJob`` or a ``JobSet``. Tests can use `ManualJobClock` from `ZooKeeperTestKit`.
public protocol JobClock: Sendable {
    /// The current time.
    var now: Date { get }

    /// Returns when ``now`` has reached `date`, and throws if the calling task is cancelled first.
    ///
    /// A clock that can be set back should also return then, so that the job calculates its next period again.
    func sleep(until date: Date) async throws
}

/// Tells a manual clock what the task that sleeps on it is.
package enum JobSleep {
    /// One call of `JobSet.run`.
    package struct SetInstance: Sendable {
        package let id: ObjectIdentifier
        /// How many of its jobs are being checked or run. The instance is idle only while all of them sleep too.
        package var busyJobs: Int = 0
    }

    /// Whether the task is an idle instance, which reads its jobs again if it is woken early.
    @TaskLocal package static var isIdle: Bool = false
    @TaskLocal package static var set: SetInstance?
}

extension JobClock {
    /// Sleeps as an idle instance until `time`, or until `wait` returns. The clock resolves `wakeUp` to end that.
    ///
    /// - Returns: Whether the clock has ended the sleep before `time`, for example because it was set back.
    @discardableResult
    func idle(until time: Int64, resolving wakeUp: Promise<Void>, wait: () async -> Void) async -> Bool {
        await withTaskGroup(of: Bool.self) { group in
            group.addTask {
                let end: Void? = try? await JobSleep.$isIdle.withValue(true) {
                    try await sleep(until: Date(milliseconds: time))
                }
                wakeUp.resolve(())
                return end != nil && now.milliseconds < time
            }
            await wait()
            group.cancelAll()
            return await group.next() ?? false
        }
    }
}

struct SystemJobClock: JobClock {
    var now: Date { Date() }

    func sleep(until date: Date) async throws {
        var monitor = ClockMonitor(nil)
        // Timers do not follow adjustments of the wall clock, so read it again at least every ten seconds.
        while now < date, monitor.read().correction == 0 {
            let pause = Duration.seconds(max(0.001, min(10, date.timeIntervalSinceNow)))
            // A cancelled `Task.sleep` would keep its memory until its deadline.
            await Promise<Void>().value(until: .now + pause, isCancellable: true)
            try Task.checkCancellation()
        }
    }
}

/// Reads a job's clock, and detects when it has been corrected.
struct ClockMonitor: Sendable {
    private let clock: (any JobClock)?
    private var last: (time: Int64, instant: ContinuousClock.Instant)

    /// - Parameter clock: The clock, or `nil` for the system's.
    init(_ clock: (any JobClock)?) {
        self.clock = clock
        last = ((clock?.now ?? Date()).milliseconds, .now)
    }

    /// Returns the time, and by how many milliseconds the clock was set forwards since the previous call.
    mutating func read() -> (now: Int64, correction: Int64) {
        let previous = last
        self = ClockMonitor(clock)
        let change = last.time - previous.time
        // Another clock may run at any speed, so only a step back is certainly a correction.
        guard clock == nil else { return (last.time, min(0, change)) }
        let correction = change - (last.instant - previous.instant).milliseconds
        return (last.time, abs(correction) > 1000 ? correction : 0)
    }
}

extension Lease {
    /// Limits the hold as ``HeldResource/limitHold(to:)`` does, but by a job's clock. Cancel the task on release.
    ///
    /// The task polls the clock, because a manual clock takes a sleeping task for an idle instance and moves on.
    func limitHold(to limit: Duration, on clock: any JobClock) -> Task<Void, any Error> {
        let limit = limit.bounded
        let start = clock.now.milliseconds
        // The holder is warned this long before the limit, and has as long after it to stop.
        let margin = limit / 10
        let pollingInterval = Duration.milliseconds(50)
        return Task.detached { [contender] in
            func wait(until time: Int64) async throws {
                while clock.now.milliseconds < time { try await Task.sleep(for: pollingInterval) }
            }
            var end = start + limit.milliseconds
            var progress = Uptime?.none
            var hasWarned = false
            while true {
                let now = clock.now.milliseconds
                let latest = contender.withHoldState(\.lastProgress)
                // A progress report restarts the limit.
                if latest != progress {
                    end = now + limit.milliseconds
                    progress = latest
                    hasWarned = false
                }
                if now >= end - margin.milliseconds, !hasWarned {
                    hasWarned = true
                    contender.notify(.holdEnds(.now + margin))
                }
                if now >= end { break }
                try await Task.sleep(for: pollingInterval)
            }
            contender.endEarly(.heldTooLong)
            let endOfGrace = clock.now.milliseconds + margin.milliseconds
            // The body needs real time to stop, however fast the clock runs.
            try await Task.sleep(for: min(margin, Contender.stopGracePeriod))
            try await wait(until: endOfGrace)
            contender.forceRelease(after: limit)
        }
    }
}
