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

            Paths that you have no permission to read are reported on standard error. If there are such paths and no \
            held lock was found elsewhere, the exit status is 125.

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
        let (queue, search) = try await ZooKeeperClient.with(try connection.configuration()) { client in
            let queue = try await client.queue(of: path)
            guard queue.entries.isEmpty else { return (queue, LockSearchResult()) }
            defer { progress.clear() }
            let search = try await client.searchLocks(beneath: path) { [path] count in
                progress.tell("\(path): \(count) znodes looked at")
            }
            return (queue, search)
        }
        if search.locks.isEmpty, !search.denied.isEmpty {
            throw ZklockError("cannot determine whether a lock is held beneath \(path): \(Self.denial(search.denied))")
        }
        show(queue, search.locks)
        if !search.denied.isEmpty { Zklock.complain("the list may be incomplete: \(Self.denial(search.denied))") }
    }

    private func show(_ queue: QueueSnapshot, _ locks: [LockSummary]) {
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

    /// Names the first few of the paths that could not be listed, and the remedy.
    private static func denial(_ paths: [NodePath]) -> String {
        let named = paths.prefix(5)
        let rest = paths.count > named.count ? " and \(paths.count - named.count) more" : ""
        return "no permission to read \(named.map(\.string).joined(separator: ", "))\(rest); "
            + "authenticate as a user with read permission (ZKLOCK_AUTH, --auth-file), or list another path"
    }
}
