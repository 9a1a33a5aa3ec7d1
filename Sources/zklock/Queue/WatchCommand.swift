import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct WatchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "watch",
        abstract: "Show a lock's queue and follow its changes until you press Ctrl-C.",
        discussion: """
            Uses ZooKeeper watches instead of polling. In a terminal, the table is redrawn in place. Piped output has \
            one line per change. While zklock is disconnected, it says so and shows the last known queue.

            Examples:
              zklock watch /locks/deploy
              zklock watch /locks/deploy --json | jq -r '.contenders | length'
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Print the whole queue as one line of JSON after each change.")
    var json = false

    @OptionGroup var key: KeyOption

    @Argument(help: "The lock path.", transform: ConnectionOptions.path)
    var path: NodePath

    private enum Event: Sendable {
        case queue(QueueSnapshot)
        case state(SessionState)
        case failed(any Error)
        case tick
        /// The reader has closed standard output.
        case outputClosed
    }

    mutating func validate() throws { path = try key.resolve(path) }

    func run() async throws {
        let (events, continuation) = AsyncStream.makeStream(of: Event.self)
        DetachedThread.start("zk-reader") {
            // With no events requested, `poll` returns only when the other end of the output is closed.
            var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
            while poll(&output, 1, -1) < 0, errno == EINTR {}
            continuation.yield(.outputClosed)
        }
        // This session owns no znodes that other clients wait for, so Ctrl-C can safely kill the process at any time.
        try await ZooKeeperClient.with(try connection.configuration()) { client in
            let textFormat: WatchView.Format = Terminal.canRedraw ? .screen : .lines
            var view = WatchView(path: path, format: json ? .json : textFormat)
            let sources = follow(client, continuation, ticks: view.format == .screen)
            defer { for source in sources { source.cancel() } }
            for await event in events {
                guard try await Self.handle(event, &view, client) else { return }
            }
        }
    }

    /// - Parameter ticks: Whether to emit an event every second, which keeps the displayed durations current.
    private func follow(
        _ client: ZooKeeperClient, _ continuation: AsyncStream<Event>.Continuation, ticks: Bool
    ) -> [Task<Void, Never>] {
        let queues = Task { [path] in
            do {
                // The redrawn table has its own hint.
                var hasReportedKeys = ticks
                for try await queue in client.queueChanges(of: path) {
                    continuation.yield(.queue(queue))
                    if !hasReportedKeys { hasReportedKeys = await HeldKeys.report(under: queue, client) }
                }
            } catch {
                continuation.yield(.failed(error))
            }
        }
        let states = Task { for await state in client.states { continuation.yield(.state(state)) } }
        guard ticks else { return [queues, states] }
        let clock = Task { while (try? await Task.sleep(for: .seconds(1))) != nil { continuation.yield(.tick) } }
        return [queues, states, clock]
    }

    /// - Returns: Whether to keep watching.
    private static func handle(
        _ event: Event, _ view: inout WatchView, _ client: ZooKeeperClient
    ) async throws -> Bool {
        let now = Int64(time(nil)) * 1000
        let needsOutput: Bool
        switch event {
        case .queue(let queue): needsOutput = view.update(queue)
        case .state(.connected) where view.isStale:
            // No event arrives if the queue did not change during the outage, so read it explicitly.
            guard let queue = try? await client.queue(of: view.path) else { return true }
            needsOutput = view.update(queue)
        case .state(.suspended), .state(.expired): needsOutput = view.markDisconnected(at: now)
        case .state: needsOutput = false
        case .failed(let error): throw error
        case .tick: needsOutput = view.format == .screen
        case .outputClosed: return false
        }
        guard needsOutput, let text = view.text(now: now, size: Terminal.size) else { return true }
        return Zklock.writeOutput(text)
    }
}
