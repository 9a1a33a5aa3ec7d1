import ArgumentParser
import ZooKeeper
import ZooKeeperLocks

struct TestCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "test",
        abstract: "Check whether a lock is held, without acquiring it.",
        discussion: """
            Exit status: 0 if the lock is held, 1 if it is free, 125 if its state cannot be determined, 64 for a usage \
            error. A lock counts as held if a new contender would have to wait. For a semaphore, this means that no \
            permit is free or that other contenders are waiting.

            The result can be out of date as soon as it is returned. To run a command only if no other client holds \
            the lock, use `zklock run --try`.

            Examples:
              if zklock test /locks/deploy; then echo "deployment in progress"; fi
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Test whether a reader would have to wait. Readers do not wait for each other.")
    var shared = false

    @OptionGroup var key: KeyOption

    @Argument(help: "The lock path.", transform: ConnectionOptions.path)
    var path: NodePath

    mutating func validate() throws { path = try key.resolve(path) }

    func run() async throws {
        let queue = try await ZooKeeperClient.with(try connection.configuration()) { client in
            let queue = try await client.queue(of: path)
            await HeldKeys.report(under: queue, client)
            return queue
        }
        guard queue.isHeld(forReaders: shared) else { throw ExitCode(1) }
    }
}
