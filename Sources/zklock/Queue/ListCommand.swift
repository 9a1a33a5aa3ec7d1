import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls",
        abstract: "List a lock's holders and waiters, or all held locks under a path.",
        discussion: """
            If the path itself has contenders, shows its queue in order. Otherwise, lists all held locks under the \
            path. This reads every znode in the subtree, so pass the closest common parent of your locks.

            IN QUEUE is the time since a contender joined the queue, including its wait. HELD FOR is the time since \
            the holder acquired the lock. ZooKeeper does not record that, so it is unknown for some holders.

            After the locks, shows the last run of each scheduled job (`zklock run --once-per`), even if its lock is \
            free. With --json, jobs are listed only if you pass --jobs.

            If a lock's name is an escaped key of a keyed lock, such as user%3A42, the key is shown as well.

            Paths that you have no permission to read are reported on standard error. If there are such paths and no \
            held lock was found elsewhere, the exit status is 125.

            Examples:
              zklock ls
              zklock ls /locks/deploy
              zklock ls /locks --json
              zklock ls /jobs --jobs --json
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Print one line of JSON for each contender, or for each lock.")
    var json = false

    @Flag(name: .customLong("jobs"), help: "List only the scheduled jobs at or under the path, with their last runs.")
    var onlyJobs = false

    @OptionGroup var key: KeyOption

    @Argument(help: "A lock path, or a path to search for locks (default: /).", transform: ConnectionOptions.path)
    var path: NodePath = .root

    mutating func validate() throws { path = try key.resolve(path) }

    func run() async throws {
        var ((queue, search, jobs), note) = try await ZooKeeperClient.with(try connection.configuration()) {
            (try await read($0), json ? "" : await noteIfMissing($0))
        }
        if jobs.contains(where: { $0.path == path }) {
            queue.others.removeAll(where: QueueSnapshot.jobNodeNames.contains)
        }
        let isUndetermined = (onlyJobs ? jobs.isEmpty : search.locks.isEmpty) && !search.denied.isEmpty
        if !onlyJobs, !isUndetermined { show(queue, search, note: note) }
        if !jobs.isEmpty {
            let followsTable = !onlyJobs && !(queue.entries.isEmpty && search.locks.isEmpty)
            Zklock.writeOutput(
                json
                    ? jobs.compactMap(JobText.line).map { $0.text + "\n" }.joined()
                    : (followsTable ? "\n" : "") + JobText.table(jobs))
            for job in jobs where !json {
                if let pause = job.pause { Zklock.printMessage("\(job.path) was \(JobText.describe(pause))") }
            }
        }
        if isUndetermined {
            throw ZklockError(
                "cannot determine whether \(onlyJobs ? "a job has run" : "a lock is held") under \(path): "
                    + Self.permissionMessage(search.denied))
        }
        if onlyJobs, jobs.isEmpty, !json { Zklock.printMessage("found no job records at or under \(path)\(note)") }
        if !search.denied.isEmpty {
            Zklock.printMessage("the list may be incomplete: \(Self.permissionMessage(search.denied))")
        }
    }

    private func read(_ client: ZooKeeperClient) async throws -> (QueueSnapshot, LockSearchResult, [JobSummary]) {
        let queue = try await client.queue(of: path)
        var search = LockSearchResult()
        if queue.entries.isEmpty || onlyJobs {
            let progress = ProgressLine()
            defer { progress.clear() }
            search = try await client.searchLocks(under: path) { [path] count in
                progress.update("\(path): \(count) znodes scanned")
            }
        } else if queue.others.contains(where: QueueSnapshot.jobNodeNames.contains) {
            search.possibleJobs = [path]
        }
        // Scripts treat every line of plain `--json` as a contender or a held lock.
        guard onlyJobs || !json else { return (queue, search, []) }
        // Without --jobs, a znode that merely has the name of a job's record is not worth a message.
        let jobs = try await client.jobs(at: search.possibleJobs) { if onlyJobs { Zklock.printMessage("\($0)") } }
        return (queue, search, jobs)
    }

    /// Returns an addition to the message that nothing was found. A path that cannot be checked counts as existing.
    private func noteIfMissing(_ client: ZooKeeperClient) async -> String {
        let isMissing = try? await client.exists(path) == nil
        return isMissing == true ? ": the path does not exist, so it is either misspelt or not in use" : ""
    }

    private func show(_ queue: QueueSnapshot, _ search: LockSearchResult, note: String) {
        let (locks, since) = (search.locks, search.holdingSince)
        let now = Int64(time(nil)) * 1000
        if json {
            let lines =
                queue.entries.isEmpty
                ? locks.map { QueueText.line($0, holdingSince: since[$0.path]) } : QueueText.lines(queue)
            for line in lines { guard Zklock.writeOutput(line.text + "\n") else { return } }
        } else if queue.entries.isEmpty {
            if locks.isEmpty { return Zklock.printMessage("no locks are held at or under \(path)\(note)") }
            Zklock.writeOutput(QueueText.table(locks, holdingSince: since, now: now))
        } else {
            Zklock.writeOutput(QueueText.table(queue, now: now))
        }
    }

    /// Returns a message that lists the first few unreadable paths and explains how to get access.
    private static func permissionMessage(_ paths: [NodePath]) -> String {
        let shown = paths.prefix(5)
        let rest = paths.count > shown.count ? " and \(paths.count - shown.count) more" : ""
        return "no permission to read \(shown.map(\.string).joined(separator: ", "))\(rest); "
            + "authenticate as a user with read permission (\(Remedy.identityOptions)), or list another path"
    }
}
