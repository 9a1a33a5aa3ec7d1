import ArgumentParser
import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls",
        abstract: "Show who holds a lock and who waits for it, or all locks beneath a path.",
        discussion: """
            If somebody queues at the path itself, its queue is shown in order. Otherwise this lists all locks beneath \
            the path that are held. For that it reads every znode there, so name the path that your locks have in \
            common.

            Examples:
              zklock ls
              zklock ls /locks/deploy
              zklock ls /locks --json
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Write one JSON object per line for each contender, or for each lock.")
    var json = false

    @Argument(help: "A lock, or a path with locks beneath it (default: /).", transform: ConnectionOptions.path)
    var path: NodePath = .root

    func run() async throws {
        let progress = ProgressLine()
        let (queue, locks) = try await ZooKeeperClient.with(try connection.configuration()) { client in
            let queue = try await client.queue(of: path)
            guard queue.entries.isEmpty else { return (queue, [LockSummary]()) }
            defer { progress.clear() }
            let locks = try await client.locks(beneath: path) { [path] count in
                progress.tell("\(path): \(count) znodes looked at")
            }
            return (queue, locks)
        }
        let now = Int64(time(nil)) * 1000
        if json {
            let lines = queue.entries.isEmpty ? locks.map(QueueText.line) : QueueText.lines(queue)
            for line in lines { guard Zklock.show(line.text + "\n") else { return } }
        } else if queue.entries.isEmpty {
            if locks.isEmpty { return Zklock.complain("nobody holds a lock at or beneath \(path)") }
            Zklock.show(QueueText.table(locks, now: now))
        } else {
            Zklock.show(QueueText.table(queue, now: now))
        }
    }
}
