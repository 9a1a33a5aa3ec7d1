import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct RevokeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "revoke",
        abstract: "Ask the holder of a lock to release it.",
        discussion: """
            The request is written to the holder's znode, and the holder decides how to respond. A `zklock run` sends \
            SIGTERM to its command and holds the lock until the command exits. An application that uses this library \
            receives an event. The leader of an election resigns if it runs in `election.service` without a lease, or \
            has a revocationGracePeriod. Locks held through other libraries cannot be revoked, except for Curator locks that \
            were made revocable. A waiter receives the request when it acquires the lock.

            Exit status: 0 if the lock is free, or if the request was sent (and, with --wait, the holder released the \
            lock); 124 if the holder did not release the lock in time; 125 if the request cannot be sent.

            Examples:
              zklock revoke /locks/deploy --reason "hotfix 4711 is waiting"
              zklock revoke /locks/deploy --wait 30s || zklock break /locks/deploy --token 4294967312
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: .init("The contender's token, from `zklock ls` (default: the holder's).", valueName: "number"),
        transform: FencingToken.init(argument:))
    var token: FencingToken?

    @Option(help: .init("The reason to pass to the holder.", valueName: "text"))
    var reason: String?

    @Option(
        help: .init("How long to wait for the contender to leave the queue.", valueName: "duration"),
        transform: Duration.init(argument:))
    var wait = Duration.zero

    @OptionGroup var key: KeyOption

    @Argument(help: "The lock path.", transform: ConnectionOptions.path)
    var path: NodePath

    mutating func validate() throws {
        path = try key.resolve(path)
        if let reason, reason.utf8.count > RevocationRequest.maximumReasonLength {
            throw ValidationError("--reason must be at most \(RevocationRequest.maximumReasonLength) bytes long")
        }
    }

    func run() async throws {
        let (text, status) = try await ZooKeeperClient.with(try connection.configuration()) { client in
            try await revoke(client)
        }
        Zklock.printMessage(text)
        if let status { throw ExitCode(status.rawValue) }
    }

    private func revoke(_ client: ZooKeeperClient) async throws -> (String, ExitStatus?) {
        let lock = try DistributedLock(path, client: client)
        let target: QueueEntry?
        do throws(LockError) {
            target = try await lock.revoke(token: token, reason: reason)
        } catch {
            if case .noContender(_, _, nil) = error { _ = try await explainEmptyQueue(client) }
            throw error
        }
        guard let target else {
            if try await explainEmptyQueue(client) { return ("\(path): nothing was revoked", nil) }
            return ("\(path): the lock is free, or has just been released", nil)
        }
        guard !target.isPermitReserve else {
            return (
                "\(path): token \(target.fencingToken) belongs to reserved permits, which stay until you run zklock change",
                wait > .zero ? .notObtained : nil
            )
        }
        let contender = "\(QueueText.describe(target)), token \(target.fencingToken),"
        guard wait > .zero else { return ("\(path): \(contender) was asked to release the lock", nil) }
        return await client.waitUntilDeleted(target, within: wait)
            ? ("\(path): \(contender) has left the queue as requested", nil)
            : ("\(path): \(contender) is still in the queue \(wait.brief) after the request", .notObtained)
    }

    /// Reports the items or keys that are held although the path has no contender, and returns whether there are any.
    private func explainEmptyQueue(_ client: ZooKeeperClient) async throws -> Bool {
        guard let queue = try? await client.queue(of: path) else { return false }
        try await HeldItem.reject(at: queue, client)
        return await HeldKeys.report(under: queue, client)
    }
}
