import Foundation
import ServiceLifecycle
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Work {
    private static let overloadInterval = Duration.seconds(20)
    /// A burst loads the client. On the global executor, it would also keep the other workloads' tasks from running.
    private static let overloadExecutor = QueueExecutor()

    /// Starts thousands of concurrent calls on distinct keys, at regular intervals.
    ///
    /// The intervals are counted back from the end of the run, and a worker that starts after the last burst was due
    /// starts it immediately. That burst therefore outlasts the faults, and no restart can hide that it has stalled.
    func overload(_: inout SeededGenerator) async throws {
        let last = assignment.end - .seconds(1)
        let intervals = max(0, Int((last - .now) / Self.overloadInterval))
        try await cancelWhenGracefulShutdown { try await Task.sleep(until: last - Self.overloadInterval * intervals) }
        try await restDuringSingleFaults(.overload)
        try await overloadBurst()
        if intervals == 0 { try await cancelWhenGracefulShutdown { try await Task.sleep(until: assignment.end) } }
    }

    private func overloadBurst() async throws {
        let lock = try client.keyedLock(Paths.overload)
        let prefix = UUID().uuidString.prefix(8)
        journal.write(.overloadBegan(calls: assignment.overloadCalls))
        let errors = await withTaskGroup(of: (any Error)?.self) { group in
            for number in 0..<assignment.overloadCalls {
                group.addTask(executorPreference: Self.overloadExecutor) {
                    do { try await lock.withLock("\(prefix)-\(number)") { _ in } } catch { return error }
                    return nil
                }
            }
            return await group.reduce(into: [any Error]()) { if let error = $1 { $0.append(error) } }
        }
        let failures = errors.compactMap(Observation.failure)
        journal.write(
            .overloadEnded(
                grants: assignment.overloadCalls - errors.count, failures: failures.count, failure: failures.first))
    }
}
