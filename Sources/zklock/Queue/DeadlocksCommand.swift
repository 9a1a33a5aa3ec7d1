import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct DeadlocksCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "deadlocks",
        abstract: "Report holders that wait for each other's locks.",
        discussion: """
            Shows each cycle among the locks under the path, and the `zklock break` command that would end it. It \
            changes nothing. This reads every znode in the subtree, so pass the closest common parent of your locks.

            Exit status: 1 if a deadlock was found, 0 if not, 125 if the search failed, 64 for a usage error. Paths \
            that you have no permission to read are reported on standard error.

            Only nested `zklock run` commands and nested withLock calls are detected.

            Examples:
              zklock deadlocks /locks
              zklock deadlocks /locks --json
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Print the report as one line of JSON.")
    var json = false

    @Argument(help: "The path to search (default: /).", transform: ConnectionOptions.path)
    var path: NodePath = .root

    func run() async throws {
        let report = try await ZooKeeperClient.with(try connection.configuration()) {
            try await $0.deadlocks(under: path)
        }
        let text = DeadlockText(connection)
        if json {
            Zklock.writeOutput(text.line(report).text + "\n")
        } else if report.deadlocks.isEmpty {
            Zklock.printMessage("no deadlocks were found at or under \(path)")
        } else {
            Zklock.writeOutput(report.deadlocks.map(text.paragraph).joined(separator: "\n"))
        }
        for path in report.unreadable { Zklock.printMessage("no permission to read \(path) or one of its waiters") }
        if !report.unreadable.isEmpty {
            Zklock.printMessage(
                "the report may be incomplete: authenticate as a user with read permission (\(Remedy.identityOptions))")
        }
        guard report.deadlocks.isEmpty else { throw ExitCode(1) }
    }
}
