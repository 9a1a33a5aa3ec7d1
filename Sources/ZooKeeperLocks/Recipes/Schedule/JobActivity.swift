/// Follows the pauses of a job, and so knows since when one instance has been able to run it.
struct JobActivity: Sendable {
    /// How far an operator's clock may be behind before the time of a resumption is ignored.
    private static let toleratedSkew: Int64 = 60_000

    /// When this instance started or the job was resumed, or `nil` while the job is paused.
    private(set) var activeSince: Int64?
    /// When this instance last found the job paused.
    private var lastSeenPaused: Int64 = 0
    private var readStart: Int64?

    init(startingAt now: Int64) { activeSince = now }

    /// Records when the read for the next decision starts. The job may be resumed before a slow read has ended.
    mutating func beginRead(at now: Int64) { readStart = now }

    /// Returns the times of the latest pause. What this instance has seen takes precedence over the operators' clocks.
    func pauseTimes(in control: JobControlRecord?, at now: Int64) -> JobControlRecord.PauseTimes? {
        guard activeSince == nil else { return control?.latestPause }
        guard control?.pause == nil else { return .init(start: .min) }
        // A run or an outage can keep the instance from seeing the resumption until a later period.
        guard let end = control?.latestPause?.end, end >= lastSeenPaused - Self.toleratedSkew else {
            return .init(start: .min, end: now)
        }
        return .init(start: .min, end: min(now, max(end, lastSeenPaused + 1)))
    }

    /// Records whether the job is paused, and returns a notice if that has changed.
    mutating func update(from control: JobControlRecord?, at now: Int64) -> JobNotice? {
        let wasPaused = activeSince == nil
        if let pause = control?.pause {
            activeSince = nil
            // The job may have been resumed during a slow read, so use the time at which that read began.
            lastSeenPaused = readStart ?? now
            return wasPaused ? nil : .paused(pause)
        }
        guard wasPaused else { return nil }
        activeSince = pauseTimes(in: control, at: now)?.end ?? now
        // Removing the job also ends its pause, but has its own notice.
        let isRemoved = control == nil
        return isRemoved ? nil : .resumed
    }

    mutating func correctClock(by correction: Int64) {
        activeSince? += correction
        lastSeenPaused += correction
        readStart? += correction
    }
}
