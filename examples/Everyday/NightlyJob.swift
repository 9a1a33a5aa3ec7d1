import Foundation
import ZooKeeper
import ZooKeeperLocks

/// Runs `export` on one machine at 02:00 UTC each night, until the task is cancelled. A failed run is retried with the
/// same date, so use that as an idempotency key. A test can pass a `ManualJobClock`.
func exportNightly(
    _ client: ZooKeeperClient, clock: (any JobClock)? = nil, by export: (Date) async throws -> Void
) async throws {
    let options = ScheduledJob.Options(maximumHold: .seconds(3600), clock: clock)
    let job = try client.schedule("/jobs/export", on: .daily(hour: 2, in: .gmt), options: options)
    try await job.run { scheduledTime, _ in try await export(scheduledTime) }
}
