import ArgumentParser
import Foundation
import Logging
import Stage
import ZooKeeper
import ZooKeeperTestKit

/// What one worker has to know.
struct WorkerAssignment: Assignment {
    var place: Place
    /// The number of the worker, from 1 on.
    var number: Int
    var seed: UInt64
    var start: ContinuousClock.Instant
    /// From when on the worker asks for nothing more.
    var end: ContinuousClock.Instant
    var omission: Omission?
    /// The directory for journals.
    var directory: String
}

/// A worker, as a process of its own: uses all recipes at once, and writes down what happens.
struct WorkerCommand: AsyncParsableCommand, Sendable {
    static let name = "worker"
    static let configuration = CommandConfiguration(commandName: name, shouldDisplay: false)

    @Argument(transform: WorkerAssignment.init(argument:))
    var assignment: WorkerAssignment

    func run() async throws {
        endWithParent()
        let assignment = assignment
        try await untilInterrupted {
            let journal = try Journal(
                file: "\(assignment.directory)/\(assignment.number)-\(getpid()).journal", start: assignment.start)
            let pauses = Pauses(journal: journal)
            let ledger = try Ledger(assignment.place, assignment.omission)
            try await ZooKeeperClient.with(configuration) { client in
                await Work(client: client, ledger: ledger, journal: journal, pauses: pauses, assignment: assignment)
                    .untilEnd()
            }
            // The locks are free, and the session has ended.
            try tellParent(assignment.number)
            try await untilCancelled()
        }
    }

    private var configuration: ZooKeeperClient.Configuration {
        var configuration = assignment.place.configuration("soak")
        // Servers that are gone and leases that are lost are what this is about.
        configuration.logger.logLevel = .critical
        configuration.connectTimeout = .seconds(60)
        return configuration
    }
}
