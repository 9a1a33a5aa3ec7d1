import ArgumentParser
import FoundationEssentials
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct ResultCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "result",
        abstract: "Show, invalidate or remove the results of RunOnce, such as payments and caches.",
        discussion: """
            To find the results under a path, use `zklock ls --results`.

            Examples:
              zklock result show /payments --key order-17
              zklock result invalidate /cache/prices
              zklock result remove --older-than 7d /payments
            """,
        subcommands: [ResultShowCommand.self, ResultInvalidateCommand.self, ResultRemoveCommand.self])
}

/// The result that a subcommand of `zklock result` operates on.
struct ResultOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var key: KeyOption

    @Argument(help: "The result's path, or its parent with --key.", transform: ConnectionOptions.path)
    var path: NodePath

    func reportMissing(_ resolved: NodePath) {
        // An application may have put the key into its path without escaping it.
        let literal = key.key.first.flatMap { try? NodePath("\(path)/\($0)") }.flatMap { $0 == resolved ? nil : $0 }
        Zklock.printMessage(
            "no result is stored at \(resolved): its work has not finished, the result was removed, or the path is wrong; "
                + (literal.map { "try \($0) without --key, or " } ?? "")
                + (key.key.isEmpty ? "select one under it with --key, or " : "") + "search with zklock ls --results")
    }
}

struct ResultShowCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "show", abstract: "Show whether work has finished, when, in which process and with which result.",
        discussion: """
            The time to live is a setting of the application, so an expired result is still shown as stored. Control \
            characters appear as question marks, and a long value is cut. --json has the exact value.

            Exit status: 0 if a result is stored; 1 if there is none, or only a start, a failure or an invalidation; 125 if that \
            cannot be determined. The state "superseded" means that the work has finished, but was invalidated while it ran. \
            The state "started" means that a call has begun the work, but has not stored a result. The state \
            "finished" means that the work is done, but its result could not be stored.
            """)

    @OptionGroup var options: ResultOptions

    @Flag(help: "Print one JSON object.")
    var json: Bool = false

    func run() async throws {
        let path = try options.key.resolve(options.path)
        let (result, queue) = try await ZooKeeperClient.with(try options.connection.configuration()) {
            try await RunOnce(path, client: $0).inspect()
        }
        if json {
            var line = RecordText.line(result, at: path)
            line.add("computing", queue.holder != nil)
            Zklock.writeOutput(line.text + "\n")
        } else if result == nil, queue.holder == nil {
            options.reportMissing(path)
        } else {
            Zklock.writeOutput(RecordText.page(result, queue, at: path))
        }
        guard case .value? = result?.state else { throw ExitCode(1) }
    }
}

struct ResultInvalidateCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "invalidate", abstract: "Discard a wrong result, so that the next caller does the work again.",
        discussion: """
            A computation in progress is invalidated too. This cannot be undone: if the result records a payment, the \
            next request for it pays again.

            Exit status: 0 after an invalidation; 1 if the path has neither a result nor a computation; 125 on failure.
            """)

    @OptionGroup var options: ResultOptions
    @OptionGroup var user: UserOption

    func run() async throws {
        let path = try options.key.resolve(options.path)
        try await ZooKeeperClient.with(try options.connection.configuration()) { client in
            var settings = RunOnce.Options()
            settings.label = user.name ?? ProcessInfo.processInfo.userName
            let (result, queue) = try await RunOnce(path, client: client).inspect()
            if result == nil {
                guard queue.holder != nil else {
                    options.reportMissing(path)
                    throw ExitCode(1)
                }
                // The next result is written to the same znode, and must be as private as the lock.
                settings.acl = try await client.inheritableACL(of: queue.path)
            }
            try await RunOnce(path, client: client, options: settings).invalidate()
            let parts = [
                result.map { "the record that \(RecordText.describe($0.owner)) wrote at \($0.time.timestamp)" },
                queue.holder.map { "the computation of \($0)" },
            ]
            Zklock.printMessage("\(path): invalidated \(parts.compactMap(\.self).joined(separator: ", and "))")
        }
    }
}

struct ResultRemoveCommand: AsyncParsableCommand, CleansUp {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "remove", abstract: "Delete the old results directly under a path, to free the servers' memory.",
        discussion: """
            A request for a removed result does its work again, so keep results for longer than clients retry. Results \
            that are in use are skipped. Applications can do the same with removeRunOnceResults(under:olderThan:).
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: .init("The minimum age of the results, such as 7d.", valueName: "duration"),
        transform: Duration.init(argument:))
    var olderThan: Duration

    @Flag(help: "Allow an age of less than an hour.")
    var force: Bool = false

    @Argument(help: "The parent of the results' paths.", transform: ConnectionOptions.path)
    var path: NodePath

    func validate() throws {
        // `7` may have been meant as days, and `6m` as months.
        guard force || olderThan >= .seconds(3600) else {
            throw ValidationError("--older-than is only \(olderThan.brief): check its unit, or add --force")
        }
    }

    func run() async throws {
        try await ZooKeeperClient.with(try connection.configuration()) { client in
            guard try await client.exists(path) != nil else {
                return Zklock.printMessage("\(path) does not exist, so nothing was removed")
            }
            do {
                let count = try await client.removeRunOnceResults(under: path, olderThan: olderThan)
                let isResult = count == 0 ? (try? await RunOnce(path, client: client).inspect().result) != nil : false
                Zklock.printMessage(
                    "results removed directly under \(path): \(count)"
                        + (isResult ? "; to discard the result at that path, use zklock result invalidate" : ""))
            } catch {
                Zklock.printMessage(
                    "the removal is incomplete, but it may have deleted many old results under \(path): zklock ls --results shows the rest"
                )
                throw error
            }
        }
    }
}
