import ArgumentParser
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

struct ChangeCommand: AsyncParsableCommand, CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "change",
        abstract: "Change the number of permits or stripes of a path.",
        discussion: """
            All programs that use the path have to name the same number. While programs of two versions run, the new \
            ones name both numbers (zklock run --permits 7 --replacing 3), and the former one applies. When the last \
            of the old programs is gone, this command makes the new number apply. It waits like a contender that wants \
            all permits, or all stripes.

            The exit status is 124 if its turn has not come in time. Nothing has changed then. The timeout includes \
            the search for a server, which gets at least 2s and at most 10s. If none answers, the status is 125.

            Examples:
              zklock change --permits 7 /locks/encoders
              zklock change --stripes 128 --timeout 1m /shop/orders
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(help: .init("The new number of permits.", valueName: "number"))
    var permits: Int?

    @Option(help: .init("The new number of stripes, over which keys are spread.", valueName: "number"))
    var stripes: Int?

    @Option(
        help: .init("Give up after this time, and exit with 124.", valueName: "duration"),
        transform: Duration.init(argument:))
    var timeout: Duration?

    @Argument(help: "The path, for example /locks/encoders.", transform: ConnectionOptions.path)
    var path: NodePath

    mutating func validate() throws {
        guard (permits == nil) != (stripes == nil) else {
            throw ValidationError("name either --permits or --stripes")
        }
    }

    func run() async throws {
        let begin = ContinuousClock.now
        var configuration = try connection.configuration()
        // Servers that are well must not seem dead because of a very short timeout.
        let least = Duration.seconds(2)
        if let timeout { configuration.connectTimeout = min(configuration.connectTimeout, max(timeout, least)) }
        let client = try await ZooKeeperClient.connect(configuration)
        // A change waits for every holder, unless the number is right already.
        let mayNotWait = timeout == nil ? await NestedLock.isAround(on: path, client) : false
        let timeout = mayNotWait ? .zero : timeout.map { max(min($0, least), begin + $0 - .now) }
        do throws(LockError) {
            if let permits {
                try await client.changePermits(of: path.string, to: permits, timeout: timeout)
            } else if let stripes {
                try await client.changeStripes(of: path.string, to: stripes, timeout: timeout)
            }
        } catch {
            await client.close()
            guard case .timedOut = error else { throw error }
            if mayNotWait {
                throw LockError.wouldDeadlock(
                    path, "the change runs under this lock (ZKLOCK_NODES) and would wait for itself: run it outside")
            }
            Zklock.complain("\(error)")
            throw ExitCode(ExitStatus.notObtained.rawValue)
        }
        await client.close()
    }
}
