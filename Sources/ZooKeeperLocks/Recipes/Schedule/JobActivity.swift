/// Follows the pauses of a job, and so knows since when one instance has been able to run it.
struct JobActivity: Sendable {
    /// How far an operator's clock may be behind before the time of a resumption is ignored.
    private static let toleratedSkew: Int64 = 60_000

    /// When this instance started or the job was resumed, or `nil` while the job is paused.
    private(set) var activeSince: Int64?
    /// The start of the pause that this instance last found, on the operator's clock.
    private var recordedStart: Int64?
    /// When this instance first found that pause.
    private var firstSeenPaused: Int64 = 0
    /// When this instance last found it.
    private var lastSeenPaused: Int64 = 0
    private var readStart: Int64?

    init(startingAt now: Int64) { activeSince = now }

    /// Records when the read for the next decision starts. The job may be resumed before a slow read has ended.
    mutating func beginRead(at now: Int64) { readStart = now }

    /// Returns the times of the recent pauses. The operators' clocks may be wrong, so they include the time for which this
    /// instance has itself found the job paused.
    func pauses(in control: JobControlRecord?, at now: Int64) -> [JobControlRecord.PauseTimes] {
        let recorded = control?.pauses ?? []
        let hasLaterPause = control?.latestPause.map { $0.start != recordedStart } ?? false
        guard activeSince == nil, !hasLaterPause else { return recorded }
        let end = control?.pause == nil ? resumption(in: control, at: now) : nil
        return recorded + [.init(start: firstSeenPaused, end: end)]
    }

    /// A run or an outage can keep the instance from seeing the resumption until a later period.
    private func resumption(in control: JobControlRecord?, at now: Int64) -> Int64 {
        guard let end = control?.latestPause?.end, end >= lastSeenPaused - Self.toleratedSkew else { return now }
        return min(now, max(end, lastSeenPaused + 1))
    }

    /// Records whether the job is paused, and returns a notice if that has changed.
    mutating func update(from control: JobControlRecord?, at now: Int64) -> JobNotice? {
        let wasPaused = activeSince == nil
        if let pause = control?.pause {
            activeSince = nil
            // The job may have been resumed during a slow read, so use the time at which that read began.
            lastSeenPaused = readStart ?? now
            if !wasPaused || recordedStart != control?.latestPause?.start { firstSeenPaused = now }
            recordedStart = control?.latestPause?.start
            return wasPaused ? nil : .paused(pause)
        }
        guard wasPaused else { return nil }
        activeSince = resumption(in: control, at: now)
        // Removing the job also ends its pause, but has its own notice.
        let isRemoved = control == nil
        return isRemoved ? nil : .resumed
    }

    mutating func correctClock(by correction: Int64) {
        activeSince? += correction
        firstSeenPaused += correction
        lastSeenPaused += correction
        readStart? += correction
    }
}
