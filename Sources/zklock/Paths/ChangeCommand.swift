import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct ChangeCommand: AsyncParsableCommand, CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "change",
        abstract:
            "Change the permit count of a semaphore or of all semaphores under a path, or the stripe count of a striped lock.",
        discussion: """
            All clients of a path must use the same count. During a rolling upgrade, new clients specify both counts \
            (zklock run --permits 7 --replacing 3), and the previous count stays in effect. Once the last old client \
            has exited, run this command to switch to the new count. It waits in the queue like a contender that \
            requests all permits or all stripes, so it delays all later calls until the current holders have finished. Clients \
            that specify only another count fail after the change.

            While a lower count is being deployed, the new clients reserve the difference. To roll that back, stop the new \
            clients, and run this command with the previous count.

            --recursive changes all semaphores under the path, such as one for each tenant, and prints each with its \
            previous count. Clients that specify both counts then also create new semaphores there with the new count. If \
            the command fails or times out, its changes remain, and you can run it again for the rest. If the semaphores \
            have different limits, select one with --replacing: `--permits 7 --replacing 7` abandons an update from 7, and \
            `--permits 7 --replacing 3` also raises those that have always had 3.

            --recursive delays the calls of a busy semaphore for at most 2s at first. It then waits outside the queue until \
            the current holders have finished, and tries again. If there are new holders, it prints how long it may \
            delay the calls. With --timeout, it stays in the queue instead, and can delay them until that timeout.

            If the wait times out, that path is unchanged and the exit status is 124. The timeout includes connecting to a \
            server, which is allowed at least 2s and at most 10s. If no server responds, the exit status is 125.

            Examples:
              zklock change --permits 7 /locks/encoders
              zklock change --recursive --permits 3 --replacing 7 --dry-run /exports
              zklock change --stripes 128 --timeout 1m /shop/orders
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(help: .init("The new number of permits.", valueName: "number"))
    var permits: Int?

    @Option(help: .init("The new number of stripes that keys are distributed over.", valueName: "number"))
    var stripes: Int?

    @Flag(help: "Change all semaphores under the path, at any depth, instead of the path itself.")
    var recursive: Bool = false

    @Option(
        help: .init(
            "With --recursive, skip the semaphores that have neither this count nor the new one.", valueName: "number"))
    var replacing: Int?

    @Flag(help: "With --recursive, only print what would change.")
    var dryRun: Bool = false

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
        guard !recursive || stripes == nil else { throw ValidationError("--recursive changes only permits") }
        if !recursive, replacing != nil || dryRun {
            throw ValidationError("--replacing and --dry-run need --recursive")
        }
        if let replacing, replacing < 1 { throw ValidationError("--replacing must be at least 1") }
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
        let timeout = timeout.map { max(min($0, minimumTimeout), begin + $0 - .now) }
        do {
            if recursive, let permits {
                let change = RecursiveChange(
                    path: path, permits: permits, previous: replacing, timeout: timeout, client: client)
                if let status = try await change.run(isDryRun: dryRun) { throw ExitCode(status.rawValue) }
            } else {
                try await changePath(timeout: timeout, client)
            }
        } catch {
            await close(client, waitingAtMost: .seconds(1))
            throw error
        }
        await close(client, waitingAtMost: Release.timeout(client))
    }

    private func changePath(timeout: Duration?, _ client: ZooKeeperClient) async throws {
        // A change waits for all holders unless the count already matches, so inside the lock it must not wait.
        let mustNotWait = timeout == nil ? await NestedLock.isHeldByEnclosingRun(on: path, client) : false
        let timeout = mustNotWait ? .zero : timeout
        let notice = Task { [path, stripes] in
            try await Task.sleep(for: RecursiveChange.firstWait)
            // A change that is alone in the queue of a semaphore is waiting only for the servers.
            guard try await client.queue(of: path).entries.count > 1 || stripes != nil else { return }
            Zklock.printMessage(
                "waiting for the holders of \(path), which delays all later calls; --timeout limits that")
        }
        defer { notice.cancel() }
        do throws(LockError) {
            if let permits {
                if try await client.resizeSemaphore(path.string, to: permits, timeout: timeout) == .created {
                    Zklock.printMessage("\(path) was not a semaphore; created one with a permit count of \(permits)")
                }
                await warnAboutChildren(client)
            } else if let stripes,
                try await client.resizeStripedLock(path.string, to: stripes, timeout: timeout) == .created
            {
                Zklock.printMessage("\(path) was not a striped lock; created one with a stripe count of \(stripes)")
            }
        } catch {
            if permits != nil, !error.isTimeout { await warnAboutChildren(client) }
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
    }

    private func warnAboutChildren(_ client: ZooKeeperClient) async {
        let queue = try? await ZooKeeperClient.withDeadline(.now + .seconds(2)) { () async throws(ZooKeeperError) in
            try await client.queue(of: path)
        }
        guard let child = queue?.others.last(where: { ![.permitChanges, .keeper].contains(ChildName($0)) })
        else { return }
        Zklock.printMessage(
            "warning: the paths under \(path), such as '\(child)', were not changed; if they are semaphores, add --recursive"
        )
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
