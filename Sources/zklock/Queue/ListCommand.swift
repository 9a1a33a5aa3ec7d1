import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls",
        abstract: "List a lock's holders and waiters, or the held locks, jobs, batch items and results under a path.",
        discussion: """
            If the path itself has contenders, shows its queue in order. Otherwise, lists all held locks under the \
            path. This reads every znode in the subtree, so pass the closest common parent of your locks.

            IN QUEUE is the time since a contender joined the queue, including its wait. HELD FOR is the time since \
            the holder acquired the lock. ZooKeeper does not record that, so it is unknown for some holders.

            If a semaphore or read lock has several holders, its row describes the first, and ends with the number of \
            others, as in "and 2 more". In JSON, holderCount includes the first. List the lock's own path to see them all, \
            with the permits of each. A contender that is first, but still waits for another of its locks, is marked as waiting.

            After the locks, shows the last run of each scheduled job (`zklock run --once-per`), even if its lock is \
            free. With --json, jobs are listed only if you pass --jobs.

            Then shows up to \(overviewLimit) items of batch claims with their owners, and the \(overviewLimit) newest \
            results of RunOnce. An item is "unfinished" if its last owner failed and it is free again; a finished item \
            leaves no record. To list all of them, or to get JSON, pass --claims or --results. --key selects one.

            If a lock's name is an escaped key of a keyed lock, such as user%3A42, the key is shown as well.

            Paths that you have no permission to read are reported on standard error. If there are such paths and no \
            held lock was found elsewhere, the exit status is 125.

            Examples:
              zklock ls
              zklock ls /locks/deploy
              zklock ls /locks --json
              zklock ls /jobs --jobs --json
              zklock ls /partitions --claims --key p7
              zklock ls /payments --results --json
            """)

    /// How many items and results a listing of all kinds shows.
    private static let overviewLimit: Int = 40

    private struct Contents: Sendable {
        var queue: QueueSnapshot
        var search: LockSearchResult = LockSearchResult()
        var jobs: [JobSummary] = []
        var claims: RecordSearch.Listing?
        var results: RecordSearch.Listing?
    }

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Print one line of JSON for each contender, lock, job, item or result.")
    var json = false

    @Flag(name: .customLong("jobs"), help: "List only the scheduled jobs at or under the path, with their last runs.")
    var onlyJobs = false

    @Flag(
        name: .customLong("claims"), help: "List only the held and unfinished items of batch claims, with their owners."
    )
    var onlyClaims: Bool = false

    @Flag(name: .customLong("results"), help: "List only the results of RunOnce, newest first.")
    var onlyResults: Bool = false

    @OptionGroup var key: KeyOption

    @Argument(help: "A lock path, or a path to search for locks (default: /).", transform: ConnectionOptions.path)
    var path: NodePath = .root

    mutating func validate() throws {
        path = try key.resolve(path)
        guard [onlyJobs, onlyClaims, onlyResults].count(where: \.self) <= 1 else {
            throw ValidationError("specify at most one of --jobs, --claims and --results")
        }
    }

    func run() async throws {
        if onlyClaims || onlyResults {
            return try await ZooKeeperClient.with(try connection.configuration()) { try await listRecords($0) }
        }
        let (contents, note) = try await ZooKeeperClient.with(try connection.configuration()) {
            (try await read($0), json ? "" : await noteIfMissing($0))
        }
        var queue = contents.queue
        let search = contents.search
        let jobs = contents.jobs
        if jobs.contains(where: { $0.path == path }) {
            queue.others.removeAll(where: ChildName.jobNodes.contains)
        }
        let isUndetermined = (onlyJobs ? jobs.isEmpty : search.locks.isEmpty) && !search.denied.isEmpty
        // Next to jobs, records or a blocked lock, the message that no locks are held would suggest that nothing was found.
        let hasRecords = [contents.claims, contents.results].compactMap { $0 }.contains { $0.count > 0 }
        let hasNoHolders = queue.entries.isEmpty && search.locks.isEmpty
        let hasOtherFindings = hasRecords || !jobs.isEmpty || !search.unmatchedWitnesses.isEmpty
        if !onlyJobs, !isUndetermined, !(hasNoHolders && hasOtherFindings) { show(queue, search, note: note) }
        // A witness is an empty znode that accompanies a contender. Without that contender, it blocks the lock.
        for witness in search.unmatchedWitnesses where !onlyJobs {
            Zklock.printMessage(QueueText.describe(unmatchedWitness: witness))
        }
        if !jobs.isEmpty {
            let followsTable = !onlyJobs && !hasNoHolders
            Zklock.writeOutput(
                json
                    ? jobs.compactMap(JobText.line).map { $0.text + "\n" }.joined()
                    : (followsTable ? "\n" : "") + JobText.table(jobs))
            for job in jobs where !json {
                if let pause = job.pause { Zklock.printMessage("\(job.path) was \(JobText.describe(pause))") }
            }
        }
        showRecords(contents)
        if isUndetermined {
            throw ZklockError(
                "cannot determine whether \(onlyJobs ? "a job has run" : "a lock is held") under \(path): "
                    + Remedy.message(forUnreadable: search.denied))
        }
        if onlyJobs, jobs.isEmpty, !json { Zklock.printMessage("found no job records at or under \(path)\(note)") }
        if !search.denied.isEmpty {
            Zklock.printMessage("the list may be incomplete: \(Remedy.message(forUnreadable: search.denied))")
        }
    }

    private func read(_ client: ZooKeeperClient) async throws -> Contents {
        var contents = Contents(queue: try await client.queue(of: path))
        if contents.queue.entries.isEmpty || onlyJobs {
            var records = RecordSearch(under: path)
            contents.search = try await client.searchShowingProgress(under: path) { records.add($0) }
            if !json, !onlyJobs {
                contents.claims = try await records.claims(
                    item: key.key.first, json: false, limit: Self.overviewLimit, client)
                contents.results = try await records.results(json: false, limit: Self.overviewLimit, client)
            }
        } else {
            let others = contents.queue.others
            if others.contains(where: ChildName.jobNodes.contains) { contents.search.possibleJobs = [path] }
            contents.search.unmatchedWitnesses = others.filter { ChildName($0) == .witness }.map(
                path.appending(unchecked:))
        }
        // Scripts treat every line of plain `--json` as a contender or a held lock.
        guard onlyJobs || !json else { return contents }
        // Without --jobs, a znode that merely has the name of a job's record is not worth a message.
        contents.jobs = try await client.jobs(at: contents.search.possibleJobs) {
            if onlyJobs { Zklock.printMessage("\($0)") }
        }
        return contents
    }

    private func showRecords(_ contents: Contents) {
        var followsTable = !contents.search.locks.isEmpty || !contents.jobs.isEmpty
        for (listing, kind) in [(contents.claims, "claims"), (contents.results, "results")] {
            guard let listing, listing.count > 0 else { continue }
            Zklock.writeOutput((exchange(&followsTable, with: true) ? "\n" : "") + listing.table)
            if listing.isTruncated {
                Zklock.printMessage(
                    "showing \(listing.count) of \(listing.candidates) \(kind): list all with --\(kind), or select one with --key"
                )
            }
        }
    }

    private func listRecords(_ client: ZooKeeperClient) async throws {
        var records = RecordSearch(under: path)
        let denied = try await client.searchShowingProgress(under: path) { records.add($0) }.denied
        let listing =
            if onlyClaims {
                try await records.claims(item: key.key.first, json: json, limit: .max, client)
            } else {
                try await records.results(json: json, limit: .max, client)
            }
        Zklock.writeOutput(listing.table)
        if !denied.isEmpty {
            let message = "the list may be incomplete: \(Remedy.message(forUnreadable: denied))"
            guard listing.count > 0 else { throw ZklockError(message) }
            Zklock.printMessage(message)
        } else if listing.count == 0, !json {
            Zklock.printMessage("found no \(onlyClaims ? "held or unfinished items" : "results") at or under \(path)")
        }
    }

    /// Returns an addition to the message that nothing was found. A path that cannot be checked counts as existing.
    private func noteIfMissing(_ client: ZooKeeperClient) async -> String {
        let isMissing = try? await client.exists(path) == nil
        return isMissing == true ? ": the path does not exist, so it is either misspelt or not in use" : ""
    }

    private func show(_ queue: QueueSnapshot, _ search: LockSearchResult, note: String) {
        let locks = search.locks
        let since = search.holdingSince
        let now = Int64(time(nil)) * 1000
        if json {
            let lines =
                queue.entries.isEmpty
                ? locks.map {
                    QueueText.line($0, holdingSince: since[$0.path], permitUsage: search.permitUsage[$0.path])
                } : QueueText.lines(queue)
            for line in lines { guard Zklock.writeOutput(line.text + "\n") else { return } }
        } else if queue.entries.isEmpty {
            if locks.isEmpty { return Zklock.printMessage("no locks are held at or under \(path)\(note)") }
            Zklock.writeOutput(QueueText.table(locks, holdingSince: since, permitUsage: search.permitUsage, now: now))
        } else {
            Zklock.writeOutput(QueueText.table(queue, now: now))
        }
    }

}
