import Foundation
import GRDB
import ExampleSupport
import ZooKeeper
import ZooKeeperLocks

/// The nightly report, which one instance computes and all instances receive.
struct Report {
    var client: ZooKeeperClient
    var database: DatabasePool
    var assignment: InstanceAssignment

    /// Waits until the scheduled time, and then obtains the report.
    func run(at due: Double) async throws {
        try await Task.sleep(for: .seconds(max(0, due - Date().timeIntervalSince1970)))
        guard assignment.usesLock else { return try sendToParent(Message.has(try await compute())) }
        // Each night has its own path, so an instance that runs late finds the stored result.
        let night = try client.runOnce("/nightly-report/\(Int(due))")
        let bytes = try await night.value(timeout: .seconds(60)) { _ in Array(try await compute().utf8) }
        try sendToParent(Message.has(String(decoding: bytes, as: UTF8.self)))
    }

    private func compute() async throws -> String {
        try sendToParent(Message.begins)
        return try await Bookings(database: database).report(by: assignment.number, taking: .seconds(2))
    }
}
