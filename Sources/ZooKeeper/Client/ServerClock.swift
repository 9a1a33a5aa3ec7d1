import _ZooKeeperMutex

/// An estimate of the ensemble's clock, which is the clock of the leader because the leader timestamps every write.
///
/// The timestamp of a write is a *reading* of that clock. Between readings, the estimate advances with the local
/// monotonic clock. A write that precedes a reading therefore ages at a steady rate, even if the leader's clock is
/// adjusted later.
package final class ServerClock: Sendable {
    /// The zxid of a write and its timestamp on the leader's clock.
    package struct WriteTimestamp: Hashable, Sendable {
        package var zxid: Int64
        /// Milliseconds since the Unix epoch.
        package var time: Int64

        package init(zxid: Int64, time: Int64) {
            self.zxid = zxid
            self.time = time
        }
    }

    /// The maximum skew between two servers' clocks, in milliseconds. A larger difference is treated as a clock
    /// adjustment.
    package static let tolerance: Int64 = 1000

    private let readings = Locked(Readings())
    private let deniedPaths = Locked<[NodePath: ContinuousClock.Instant]>([:])

    package init() {}

    /// Records the timestamp of a write as a reading.
    ///
    /// - Parameters:
    ///   - begin: When the write was sent.
    ///   - latency: How long its response took. The estimate runs behind by at most this, so nothing expires early.
    package func record(_ moment: WriteTimestamp, sentAt begin: ContinuousClock.Instant, latency: Duration = .zero) {
        readings.withLock { $0.record(moment, sentAt: begin, latency: latency) }
    }

    /// Returns whether `time` has elapsed since a write, or `nil` if the caller must first take a new reading with
    /// ``ZooKeeperClient/readServerClock(below:)``.
    package func hasPassed(_ time: Duration, since write: WriteTimestamp, at now: ContinuousClock.Instant = .now)
        -> Bool?
    {
        readings.withLock { $0.hasPassed(time, since: write, at: now) }
    }

    /// The present time on the servers' clock in milliseconds, or `nil` before the first reading.
    package var estimate: Int64? { readings.withLock { $0.estimate(at: .now) } }

    // MARK: Paths where reading the clock is denied

    private static let maximumDeniedPaths = 64

    /// Returns whether the servers have rejected this client's attempt to read the clock below `path` within the last
    /// minute.
    package func isReadDenied(below path: NodePath) -> Bool {
        deniedPaths.withLock { deniedPaths in deniedPaths[path].map { .now - $0 < .seconds(60) } ?? false }
    }

    /// Records that the servers rejected this client's attempt to read the clock below `path`.
    package func recordReadDenied(below path: NodePath) {
        deniedPaths.withLock { deniedPaths in
            if deniedPaths.count >= Self.maximumDeniedPaths { deniedPaths = [:] }
            deniedPaths[path] = .now
        }
    }
}

extension ServerClock {
    /// The history of readings, as a value type.
    struct Readings: Hashable, Sendable {
        private struct Reading: Hashable, Sendable {
            var moment: WriteTimestamp
            var instant: ContinuousClock.Instant

            /// Returns the time on the servers' clock at `now`, assuming that it has not been adjusted since the
            /// reading.
            func time(at now: ContinuousClock.Instant) -> Int64 { moment.time + (now - instant).milliseconds }
        }

        /// The last reading before each clock adjustment, followed by the most recent reading. Ordered oldest first.
        private var readings: [Reading] = []

        private static let maximumCount = 8

        var count: Int { readings.count }

        func estimate(at now: ContinuousClock.Instant) -> Int64? { readings.last?.time(at: now) }

        /// Records a write's timestamp as a reading of the servers' clock. It replaces the latest reading, unless the
        /// clock has been adjusted since.
        mutating func record(_ moment: WriteTimestamp, sentAt begin: ContinuousClock.Instant, latency: Duration = .zero)
        {
            let reading = Reading(moment: moment, instant: begin + latency)
            guard let last = readings.last else {
                readings = [reading]
                return
            }
            guard moment.zxid > last.moment.zxid else {
                // Either another task has already recorded a later write, or the servers have lost their data and
                // restarted their zxids. It must be the latter if this write was sent after the response to that one.
                let haveZxidsRestarted = begin > last.instant
                if haveZxidsRestarted { readings = [reading] }
                return
            }
            // Keep the last reading before an adjustment, so that the adjustment does not change the age of
            // earlier writes.
            let wasClockAdjusted = abs(last.time(at: reading.instant) - moment.time) > ServerClock.tolerance
            if !wasClockAdjusted { readings.removeLast() }
            readings.append(reading)
            if readings.count > Self.maximumCount { readings.removeFirst() }
        }

        /// Returns whether `time` has elapsed since a write, or `nil` if that takes a new reading.
        func hasPassed(_ time: Duration, since write: WriteTimestamp, at now: ContinuousClock.Instant) -> Bool? {
            // The write happened after this reading, so it cannot be older than the reading.
            if let earlier = readings.last(where: { $0.moment.zxid < write.zxid }), now - earlier.instant < time {
                return false
            }
            guard let reading = readings.first(where: { write.zxid <= $0.moment.zxid }), let last = readings.last
            else { return nil }
            // If the write's timestamp is later than that of a subsequent reading, the clock was set back in between
            // and the age of the write is unknown. It then counts as old enough, but only on the basis of a
            // recent reading.
            guard write.time - reading.moment.time <= ServerClock.tolerance else {
                let hasRecentReading = now - last.instant < .milliseconds(ServerClock.tolerance)
                return hasRecentReading ? true : nil
            }
            return .milliseconds(reading.time(at: now) - write.time) >= time
        }
    }
}
