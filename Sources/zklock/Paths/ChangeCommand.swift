import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct ChangeCommand: AsyncParsableCommand, CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "change",
        abstract: "Change the permit count of a semaphore or the stripe count of a striped lock.",
        discussion: """
            All clients of a path must use the same count. During a rolling upgrade, new clients specify both counts \
            (zklock run --permits 7 --replacing 3), and the previous count stays in effect. Once the last old client \
            has exited, run this command to switch to the new count. It waits in the queue like a contender that \
            requests all permits or all stripes.

            If the wait times out, nothing is changed and the exit status is 124. The timeout includes connecting to a \
            server, which is allowed at least 2s and at most 10s. If no server responds, the exit status is 125.

            Examples:
              zklock change --permits 7 /locks/encoders
              zklock change --stripes 128 --timeout 1m /shop/orders
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(help: .init("The new number of permits.", valueName: "number"))
    var permits: Int?

    @Option(help: .init("The new number of stripes that keys are distributed over.", valueName: "number"))
    var stripes: Int?

    @Option(
        help: .init("Stop waiting after this time and exit with 124.", valueName: "duration"),
        transform: Duration.init(argument:))
    var timeout: Duration?

    @Argument(help: "The path, for example /locks/encoders.", transform: ConnectionOptions.path)
    var path: NodePath

    mutating func validate() throws {
        guard (permits == nil) != (stripes == nil) else {
            throw ValidationError("specify exactly one of --permits and --stripes")
        }
    }

    func run() async throws {
        let begin = ContinuousClock.now
        var configuration = try connection.configuration()
        // Enforce a minimum, so that a very short timeout does not make healthy servers look unreachable.
        let minimumTimeout = Duration.seconds(2)
        if let timeout {
            configuration.connectTimeout = min(configuration.connectTimeout, max(timeout, minimumTimeout))
        }
        let client = try await ZooKeeperClient.connect(configuration)
        // A change waits for all holders unless the count already matches, so inside the lock it must not wait.
        let mustNotWait = timeout == nil ? await NestedLock.isHeldByEnclosingRun(on: path, client) : false
        let timeout = mustNotWait ? .zero : timeout.map { max(min($0, minimumTimeout), begin + $0 - .now) }
        do throws(LockError) {
            if let permits {
                try await client.changePermits(of: path.string, to: permits, timeout: timeout)
            } else if let stripes {
                try await client.changeStripes(of: path.string, to: stripes, timeout: timeout)
            }
        } catch {
            await close(client, waitingAtMost: .seconds(1))
            guard error.isTimeout else { throw error }
            if mustNotWait {
                throw LockError.wouldDeadlock(
                    path,
                    "this command is running under the same lock (see ZKLOCK_NODES) and would wait for itself: "
                        + "run it outside the lock")
            }
            Zklock.printMessage("\(error)")
            throw ExitCode(ExitStatus.notObtained.rawValue)
        }
        await close(client, waitingAtMost: Release.timeout(client))
    }

    /// Closes the client once the change's znodes are deleted, and reports if they remain.
    private func close(_ client: ZooKeeperClient, waitingAtMost limit: Duration) async {
        await client.waitForContendersToLeave(atMost: limit)
        // A signal ends that wait immediately, but a working server still needs a moment.
        if Task.isCancelled { await Task { await client.waitForContendersToLeave(atMost: .seconds(1)) }.value }
        if client.hasContenders { Zklock.printMessage(Release.failure(at: path, wasHeld: false, client)) }
        await client.close()
    }
}
