#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// The wall clock that drives a ``ScheduledJob``. Implement this protocol to control time in a test.
public protocol JobClock: Sendable {
    /// The current time.
    var now: Date { get }

    /// Returns when ``now`` has reached `date`, and throws if the calling task is cancelled first.
    func sleep(until date: Date) async throws
}

struct SystemJobClock: JobClock {
    var now: Date { Date() }

    func sleep(until date: Date) async throws {
        // Timers do not follow adjustments of the wall clock, so read it again at least every ten seconds.
        while now < date { try await Task.sleep(for: .seconds(max(0.001, min(10, date.timeIntervalSinceNow)))) }
    }
}
