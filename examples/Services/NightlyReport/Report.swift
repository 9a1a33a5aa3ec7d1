import Foundation
import GRDB
import ExampleSupport
import ZooKeeper
import ZooKeeperLocks

/// The nightly report, which one instance computes and all instances receive.
struct Report: Sendable {
    var client: ZooKeeperClient
    var database: DatabasePool
    var assignment: InstanceAssignment

    /// Obtains the report that is due at the given time, in seconds since 1970.
    func run(at due: Double) async throws {
        guard assignment.usesLock else {
            try await Task.sleep(for: .seconds(max(0, due - Date().timeIntervalSince1970)))
            return try sendToParent(Message.has(try await compute()))
        }
        // A real service would use `.daily(hour: 2, in: timeZone)`. Here, the first night starts at `due`.
        let nights = JobSchedule.dates { _ in sequence(first: Date(timeIntervalSince1970: due)) { $0 + 86_400 } }
        // The option lets an instance take part even if it starts after `due`.
        let job = try client.schedule("/nightly-report/report", on: nights, options: .init(makesUpMissedPeriod: true))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await job.run { _, _ in try await Bookings(database: database).publish(try await compute()) }
            }
            group.addTask { try await receiveReport(of: job) }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Waits until any instance has completed the job. A runner records its outcome before it leaves the job's queue.
    private func receiveReport(of job: ScheduledJob) async throws {
        for try await _ in client.queueChanges(of: job.path) {
            guard try await job.lastRun()?.outcome == .succeeded,
                let text = try await Bookings(database: database).publishedReport()
            else { continue }
            return try sendToParent(Message.has(text))
        }
    }

    private func compute() async throws -> String {
        try sendToParent(Message.begins)
        return try await Bookings(database: database).report(by: assignment.number, taking: .seconds(2))
    }
}
