import Foundation
import Subprocess
import Synchronization
import SystemPackage

/// Child processes that run this executable and exit when this process does.
public struct ProcessPool: Sendable {
    private let channels: [ControlChannel]

    /// The number of processes that were started.
    public var count: Int { channels.count }

    /// Kills the process with SIGKILL.
    public func kill(_ number: Int) { channels[number].send(.kill) }

    /// Kills the process with SIGKILL, and starts it again.
    public func restart(_ number: Int) { channels[number].send(.killAndRestart) }

    /// Sends SIGTERM to the process, and starts it again after it has exited.
    public func terminateAndRestart(_ number: Int) { channels[number].send(.terminateAndRestart) }

    /// Sends SIGINT to the process, and starts it again after it has exited.
    public func interruptAndRestart(_ number: Int) { channels[number].send(.interruptAndRestart) }

    /// Suspends the process with SIGSTOP until ``resume(_:)`` is called.
    public func suspend(_ number: Int) { channels[number].send(.suspend) }

    /// Resumes a suspended process.
    public func resume(_ number: Int) { channels[number].send(.resume) }

    private enum Action {
        case suspend, resume, kill, killAndRestart, terminateAndRestart, interruptAndRestart

        var signal: Signal {
            switch self {
            case .suspend: .suspend
            case .resume: .resume
            case .kill, .killAndRestart: .kill
            case .terminateAndRestart: .terminate
            case .interruptAndRestart: .interrupt
            }
        }
    }

    /// Starts one process per assignment, runs `body`, and then terminates the processes that are still running.
    ///
    /// - Parameters:
    ///   - command: The subcommand of this executable that takes an assignment.
    ///   - launcher: A command that receives the executable and its arguments, and replaces itself with that process.
    ///   - body: Receives the processes and the messages that they send with ``sendToParent(_:)``.
    /// - Throws: Any error thrown by `body`, or ``UnexpectedExit`` if a process exits on its own.
    public static func with<Message: Decodable & Sendable, R: Sendable>(
        _ command: String,
        _ assignments: [some Assignment],
        launcher: [String] = [],
        _ body: @escaping @Sendable (ProcessPool, AsyncStream<Output<Message>>) async throws -> R
    ) async throws -> R {
        let channels = assignments.map { _ in ControlChannel() }
        let firstStreams = channels.map { $0.makeStream() }
        let (messages, continuation) = AsyncStream.makeStream(of: Output<Message>.self)
        return try await withThrowingTaskGroup(of: R?.self) { group in
            for (number, assignment) in assignments.enumerated() {
                let arguments = [command, try assignment.argument]
                let onLine = { @Sendable (line: String) in
                    guard let message = try? JSONDecoder().decode(Message.self, from: Data(line.utf8)) else { return }
                    _ = continuation.yield(Output(number: number, message: message))
                }
                group.addTask {
                    var actions = firstStreams[number]
                    while try await run(number, launcher, arguments, actions: actions, onLine: onLine) {
                        actions = channels[number].makeStream()
                    }
                    return nil
                }
            }
            group.addTask { try await body(ProcessPool(channels: channels), messages) }
            defer { group.cancelAll() }
            for try await case let result? in group { return result }
            throw CancellationError()
        }
    }

    /// Waits until every process has reported its port, and returns their addresses in process order.
    ///
    /// - Throws: `CancellationError` if a process fails, which terminates all of them.
    public func addresses(by ports: AsyncStream<Output<Int>>) async throws -> [String] {
        var addresses: [Int: String] = [:]
        for await port in ports {
            addresses[port.number] = "http://127.0.0.1:\(port.message)"
            if addresses.count == count { return addresses.sorted { $0.key < $1.key }.map(\.value) }
        }
        throw CancellationError()
    }

    /// Delivers control actions to one process.
    private final class ControlChannel: Sendable {
        private let current = Mutex<AsyncStream<Action>.Continuation?>(nil)

        /// Returns a new stream of actions. Each launch of the process has its own stream, which ends when the process
        /// exits.
        func makeStream() -> AsyncStream<Action> {
            let (actions, continuation) = AsyncStream.makeStream(of: Action.self)
            current.withLock { $0 = continuation }
            return actions
        }

        func send(_ action: Action) { current.withLock { _ = $0?.yield(action) } }
    }

    /// A message from one of the processes.
    public struct Output<Message: Sendable>: Sendable {
        /// The index of the process, starting at 0.
        public var number: Int
        public var message: Message
    }

    /// Runs the process until it exits as requested, and returns whether to restart it.
    private static func run(
        _ number: Int, _ launcher: [String], _ arguments: [String], actions: AsyncStream<Action>,
        onLine: (String) -> Void
    ) async throws -> Bool {
        var options = PlatformOptions()
        options.teardownSequence = [
            .send(signal: .resume, allowedDurationToNextStep: .zero),
            .gracefulShutDown(allowedDurationToNextStep: .seconds(5)),
        ]
        let result = try await Subprocess.run(
            // These paths work even if the executable has since been rebuilt.
            launcher.first.map { .name($0) } ?? .path("/proc/self/exe"),
            arguments: launcher.isEmpty
                ? Arguments(executablePathOverride: CommandLine.arguments[0], remainingValues: arguments)
                : Arguments(launcher.dropFirst() + ["/proc/\(getpid())/exe"] + arguments),
            platformOptions: options,
            // The pipe stays open while this process is alive. See `exitWithParent`.
            input: .inputWriter,
            output: .sequence,
            error: .currentStandardError
        ) { execution in
            try await withThrowingTaskGroup(of: Action?.self) { group in
                group.addTask {
                    var last: Action?
                    for await action in actions {
                        do {
                            try execution.send(signal: action.signal)
                        } catch  where last != nil {
                            // The process has exited because of the earlier signal.
                        }
                        // A process may be stopped and continued while it shuts down.
                        if action != .suspend, action != .resume { last = action }
                    }
                    return last
                }
                for try await line in execution.standardOutput.strings() { onLine(line) }
                group.cancelAll()
                return try await group.next() ?? nil
            }
        }
        switch result.closureResult {
        case .kill?: return false
        case .killAndRestart?, .terminateAndRestart?, .interruptAndRestart?: return true
        case .suspend?, .resume?, nil:
            guard Task.isCancelled else { throw UnexpectedExit(number: number, status: "\(result.terminationStatus)") }
            return false
        }
    }

    /// A process exited without being told to.
    public struct UnexpectedExit: Error, CustomStringConvertible {
        /// The index of the process, starting at 0.
        public var number: Int
        /// The termination status.
        public var status: String

        public var description: String {
            "process \(number) exited unexpectedly (\(status)); see what it wrote to standard error"
        }
    }
}
