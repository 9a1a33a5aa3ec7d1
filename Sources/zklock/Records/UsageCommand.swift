import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct UsageCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "usage",
        abstract: "Show which paths fill the servers with znodes and data.",
        discussion: """
            Prints the totals of the path, and of its largest subtrees that have at least 1% of its znodes or bytes. \
            CONTENDERS are holders, waiters and reserved permits, whose data is not included in BYTES. ITEMS are the held \
            and unfinished items of batch claims. To free the space of old RESULTS, use `zklock result remove`.

            The command lists every znode at a limited rate, and recognizes items and results by their znodes' names.

            Examples:
              zklock usage
              zklock usage /payments --json
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Print one line of JSON for each path.")
    var json: Bool = false

    @Argument(help: "The path to measure.", transform: ConnectionOptions.path)
    var path: NodePath = .root

    func run() async throws {
        let (usage, denied) = try await ZooKeeperClient.with(try connection.configuration()) { client in
            var usage = TreeUsage(under: path)
            let search = try await client.searchShowingProgress(under: path) { usage.add($0) }
            return (usage, search.denied)
        }
        guard !usage.rows.isEmpty else { throw ZklockError("\(path) does not exist: check the path, or start at /") }
        Zklock.writeOutput(json ? usage.lines.map { $0.text + "\n" }.joined() : usage.table)
        if !denied.isEmpty {
            Zklock.printMessage("the totals are incomplete: \(Remedy.message(forUnreadable: denied))")
        }
    }
}
