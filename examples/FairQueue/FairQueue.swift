import ArgumentParser
import Glibc
import ZooKeeper
import _ZooKeeperToolArguments

@main
struct FairQueue: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fair-queue",
        abstract: "Runs workers that contend for one distributed lock, and checks that they get it in FIFO order.",
        // Omits the subcommand, which is for internal use.
        usage: "fair-queue [<options>]",
        discussion: """
            In a terminal, the queue is drawn live. When the output is piped, each event is printed on one line.

            Exit status: 0 if all checks passed; 1 if the lock was granted out of order, two workers held it at the \
            same time, fencing tokens did not increase, a worker failed, or recovery from a crash took too long; 2 if \
            the run could not start; 64 for invalid arguments; 130 after Ctrl-C.
            """,
        subcommands: [CrashingWorkerCommand.self]
    )

    @OptionGroup var options: Options

    static func main() async { await main(ProcessArguments.text) }

    func run() async throws {
        let (messages, feed) = AsyncStream.makeStream(of: Message.self)
        let report = options.report
        let watcher = Task { await RunObserver.watch(messages, for: options.plan, report) }
        let ticker = Task { await Self.tick(report.refreshInterval, feed) }
        let demonstration = Demonstration(
            plan: options.plan,
            servers: options.chosenServers,
            sessionTimeout: options.sessionTimeout ?? options.chosenServers.sessionTimeout,
            isQuiet: report.ownsScreen,
            feed: feed
        )
        let (result, interruption) = await Interruption.cancelling(
            signals: [SIGINT, SIGTERM],
            onAbort: report.abort
        ) {
            await Result.of { try await demonstration.run() }
        }
        ticker.cancel()
        feed.finish()
        let summary = await watcher.value.end(interruption?.instant)
        if let interruption { throw ExitCode(interruption.exitStatus) }
        do {
            try result.get()
        } catch let error as ZooKeeperError where error.code == .invalidConnectString {
            throw ValidationError("--servers '\(options.servers ?? "")': \(error.detail)")
        } catch {
            printError("fair-queue: \(error)")
            throw ExitCode(2)
        }
        guard summary?.passed == true else { throw ExitCode(1) }
    }

    private static func tick(_ interval: Duration?, _ feed: AsyncStream<Message>.Continuation) async {
        guard let interval else { return }
        while (try? await Task.sleep(for: interval)) != nil { feed.yield(.tick) }
    }

    private func printError(_ text: String) {
        Terminal.write(text + "\n", to: STDERR_FILENO)
    }
}
