import Foundation
import Subprocess
import Synchronization
import SystemPackage

/// Copies of this program, each in a process of its own that ends when this one does.
public struct Crew: Sendable {
    private let lines: [Line]

    /// The number of processes that were started.
    public var count: Int { lines.count }

    /// Ends the process at once, in the middle of whatever it does.
    public func kill(_ number: Int) { lines[number].send(.end) }

    /// Does the same, and starts it anew.
    public func restart(_ number: Int) { lines[number].send(.endAndBegin) }

    /// Sends SIGTERM to the process, and starts it again after it has exited.
    public func terminateAndRestart(_ number: Int) { lines[number].send(.terminateAndBegin) }

    /// Sends SIGINT to the process, and starts it again after it has exited.
    public func interruptAndRestart(_ number: Int) { lines[number].send(.interruptAndBegin) }

    /// Stops the process, which does not notice that time passes until ``wake(_:)``.
    public func stop(_ number: Int) { lines[number].send(.stop) }

    /// Lets a stopped process go on.
    public func wake(_ number: Int) { lines[number].send(.wake) }

    private enum Fate {
        case stop, wake, end, endAndBegin, terminateAndBegin, interruptAndBegin

        var signal: Signal {
            switch self {
            case .stop: .suspend
            case .wake: .resume
            case .end, .endAndBegin: .kill
            case .terminateAndBegin: .terminate
            case .interruptAndBegin: .interrupt
            }
        }
    }

    /// Starts a process for each assignment, runs `body`, and ends those that are left.
    ///
    /// - Parameters:
    ///   - command: The subcommand of this program that takes an assignment.
    ///   - body: Gets the processes, and what they tell by ``tellParent(_:)``.
    /// - Throws: What `body` throws; ``Deserted`` if a process ends by itself meanwhile.
    public static func with<Message: Decodable & Sendable, R: Sendable>(
        _ command: String,
        _ assignments: [some Assignment],
        _ body: @escaping @Sendable (Crew, AsyncStream<Report<Message>>) async throws -> R
    ) async throws -> R {
        let lines = assignments.map { _ in Line() }
        let lives = lines.map { $0.newLife() }
        let (messages, continuation) = AsyncStream.makeStream(of: Report<Message>.self)
        return try await withThrowingTaskGroup(of: R?.self) { group in
            for (number, assignment) in assignments.enumerated() {
                let arguments = [command, try assignment.argument]
                let tell = { @Sendable (line: String) in
                    guard let message = try? JSONDecoder().decode(Message.self, from: Data(line.utf8)) else { return }
                    _ = continuation.yield(Report(number: number, message: message))
                }
                group.addTask {
                    var fates = lives[number]
                    while try await run(number, arguments, fates: fates, onLine: tell) {
                        fates = lines[number].newLife()
                    }
                    return nil
                }
            }
            group.addTask { try await body(Crew(lines: lines), messages) }
            defer { group.cancelAll() }
            for try await case let result? in group { return result }
            throw CancellationError()
        }
    }

    /// Returns the addresses of processes that tell their ports, in their order, once all of them serve.
    ///
    /// - Throws: `CancellationError` if one of them fails, which ends them all.
    public func addresses(by ports: AsyncStream<Report<Int>>) async throws -> [String] {
        var addresses: [Int: String] = [:]
        for await port in ports {
            addresses[port.number] = "http://127.0.0.1:\(port.message)"
            if addresses.count == count { return addresses.sorted { $0.key < $1.key }.map(\.value) }
        }
        throw CancellationError()
    }

    /// Where a process hears of its fate.
    private final class Line: Sendable {
        private let current = Mutex<AsyncStream<Fate>.Continuation?>(nil)

        /// Each life of the process has a stream of its own, which ends with it.
        func newLife() -> AsyncStream<Fate> {
            let (fates, continuation) = AsyncStream.makeStream(of: Fate.self)
            current.withLock { $0 = continuation }
            return fates
        }

        func send(_ fate: Fate) { current.withLock { _ = $0?.yield(fate) } }
    }

    /// What one of the processes told.
    public struct Report<Message: Sendable>: Sendable {
        /// The number of the process, from 0 on.
        public var number: Int
        public var message: Message
    }

    /// Returns when the process is gone because it was to be: whether it is to begin anew.
    private static func run(
        _ number: Int, _ arguments: [String], fates: AsyncStream<Fate>, onLine: (String) -> Void
    ) async throws -> Bool {
        var options = PlatformOptions()
        options.teardownSequence = [
            .send(signal: .resume, allowedDurationToNextStep: .zero),
            .gracefulShutDown(allowedDurationToNextStep: .seconds(5)),
        ]
        let result = try await Subprocess.run(
            // This program, even when its file was built anew meanwhile.
            .path("/proc/self/exe"),
            arguments: Arguments(executablePathOverride: CommandLine.arguments[0], remainingValues: arguments),
            platformOptions: options,
            // Held open for as long as this process lives; see `endWithParent`.
            input: .inputWriter,
            output: .sequence,
            error: .currentStandardError
        ) { execution in
            try await withThrowingTaskGroup(of: Fate?.self) { group in
                group.addTask {
                    var last: Fate?
                    for await fate in fates {
                        do {
                            try execution.send(signal: fate.signal)
                        } catch  where last != nil {
                            // The process has exited because of the earlier signal.
                        }
                        // A process may be stopped and continued while it shuts down.
                        if fate != .stop, fate != .wake { last = fate }
                    }
                    return last
                }
                for try await line in execution.standardOutput.strings() { onLine(line) }
                group.cancelAll()
                return try await group.next() ?? nil
            }
        }
        switch result.closureResult {
        case .end?: return false
        case .endAndBegin?, .terminateAndBegin?, .interruptAndBegin?: return true
        case .stop?, .wake?, nil:
            guard Task.isCancelled else { throw Deserted(number: number, status: "\(result.terminationStatus)") }
            return false
        }
    }

    /// A process ended although nobody asked it to.
    public struct Deserted: Error, CustomStringConvertible {
        /// The number of the process, from 0 on.
        public var number: Int
        /// How it ended.
        public var status: String

        public var description: String {
            "process \(number) ended by itself (\(status)); see what it wrote to standard error"
        }
    }
}
