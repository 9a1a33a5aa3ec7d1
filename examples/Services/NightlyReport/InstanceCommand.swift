import ArgumentParser
import ExampleSupport
import ZooKeeper

/// Runs one instance in a child process.
struct InstanceCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(commandName: "instance", shouldDisplay: false)

    @Argument(transform: InstanceAssignment.init(argument:))
    var assignment: InstanceAssignment

    func run() async throws {
        exitWithParent()
        let assignment = assignment
        try await untilInterrupted {
            let database = try assignment.environment.openDatabase()
            try await ZooKeeperClient.with(assignment.environment.configuration("nightly-report")) { client in
                switch assignment.job {
                case .report(let due):
                    try await Report(client: client, database: database, assignment: assignment).run(at: due)
                case .cache(let readers, let seconds, let servesStale):
                    let cache = try Cache(client, database, assignment, servesStale: servesStale)
                    try await cache.serve(readers: readers, for: .seconds(seconds))
                }
            }
            try await untilCancelled()
        }
    }
}
