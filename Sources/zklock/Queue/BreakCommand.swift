import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct BreakCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "break",
        abstract: "Forcibly remove a holder or a waiter from a lock's queue.",
        discussion: """
            Identify the contender by its token, which `zklock ls` shows. This ensures that you never break the lock \
            of another client that has acquired it in the meantime. A `zklock run` whose lock is broken stops its \
            command. Other applications notice when they check the lock.

            A removed waiter rejoins at the end of the queue. Stop its process, or see `zklock revoke --token`.

            Examples:
              zklock break /locks/deploy --token 4294967312
              zklock break /locks/deploy --token 4294967312 --grace 30s
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: .init("The token of the contender to remove.", valueName: "number"),
        transform: FencingToken.init(argument:))
    var token: FencingToken

    @Option(
        help: .init("How long to wait for the contender to leave before removing it.", valueName: "duration"),
        transform: Duration.init(argument:))
    var grace = Duration.zero

    @OptionGroup var key: KeyOption

    @Argument(help: "The lock path.", transform: ConnectionOptions.path)
    var path: NodePath

    mutating func validate() throws {
        path = try key.resolve(path)
        guard token.rawValue != 0 else {
            throw ValidationError(
                "token 0 is a placeholder for any contender that you have no permission to read: "
                    + "authenticate as that contender's user (\(Remedy.identityOptions))")
        }
    }

    func run() async throws {
        let outcome = try await ZooKeeperClient.with(try connection.configuration()) { client in
            try await self.break(client)
        }
        Zklock.printMessage(outcome)
    }

    private func `break`(_ client: ZooKeeperClient) async throws -> String {
        var queue = try await client.queue(of: path)
        guard let entry = queue.entry(with: token) else {
            try await HeldItem.reject(at: queue, client)
            await HeldKeys.report(under: queue, client)
            throw LockError.noContender(path, token: token, holder: queue.holder)
        }
        let hasLeft = "the contender with token \(token) left the queue by itself"
        if grace > .zero {
            if await client.waitUntilDeleted(entry, within: grace) { return hasLeft }
            queue = (try? await client.queue(of: path)) ?? queue
        }
        guard try await client.break(entry) else { return hasLeft }
        let deleted = "deleted \(entry.node): \(QueueText.describe(entry))"
        guard queue.waiting.contains(where: { $0.node == entry.node }) else { return "\(deleted) has lost \(path)" }
        return "\(deleted) was waiting for \(path), and can rejoin the queue with a new token; "
            + "stop its process, or pass its new token from zklock ls to zklock revoke, which takes effect at its grant"
    }
}
