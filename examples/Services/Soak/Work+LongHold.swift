import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Work {
    /// Holds the worker's own lock for as long as possible, so that every fault finds a holder. All locks of a client
    /// share its session's lease, so this one stands for the others.
    func longHold(_: inout SeededGenerator) async throws {
        let lock = try client.lock("\(Paths.longHolds)/worker-\(assignment.number)")
        try await attempt([lock.path.string], isCounted: false, for: nil) { body in
            try await lock.withLock { await body($0) }
        }
    }

    /// Delays a job during single faults. The full load saturates a small machine, which would excuse every loss.
    ///
    /// The first two workers keep using the recipes slowly, so that each transport has both active and idle sessions.
    func restDuringSingleFaults(_ workload: Workload) async throws {
        // An overload burst takes several seconds, so none may start just before such a phase either.
        let leads: [Duration] = workload == .overload ? [.zero, .seconds(10)] : [.zero]
        let ends = leads.compactMap {
            assignment.schedule.endOfSingleFaults(
                at: .now - assignment.start + $0, of: assignment.end - assignment.start)
        }
        guard workload != .longHold, let end = ends.first else { return }
        try await rest(
            until: workload == .recipes && assignment.number <= 2 ? .now + .seconds(2) : assignment.start + end)
    }

    /// Sleeps until `end`, or until the worker starts to shut down.
    func rest(until end: ContinuousClock.Instant) async throws {
        while .now < end, !shutdown.hasBegun { try await Task.sleep(for: .milliseconds(100)) }
    }

    /// Records each change of the client's connection, until the task is cancelled.
    func recordConnections() async {
        for await state in client.states {
            let server = state == .connected ? client.connectedServer : nil
            journal.write(.connection(port: server?.split(separator: ":").last.flatMap { Int($0) }))
        }
    }
}
