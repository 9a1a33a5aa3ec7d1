#if Tools && canImport(Glibc)
import Subprocess

/// A watchdog shell process that briefly outlives this process in order to clean up after it.
///
/// The guardian creates a server's directory. When this process calls ``finish()`` or dies, the guardian kills the
/// server whose PID is recorded in that directory and then removes the directory. It runs in its own session, so Ctrl-C
/// in the terminal does not reach it.
final class Guardian: Sendable {
    let directory: String
    private let keepAlive: AsyncStream<Void>.Continuation
    private let end: Task<Void, Never>

    private init(directory: String, keepAlive: AsyncStream<Void>.Continuation, end: Task<Void, Never>) {
        self.directory = directory
        self.keepAlive = keepAlive
        self.end = end
    }

    /// Starts a guardian, which creates the directory. Cancellation does not interrupt this.
    ///
    /// - Throws: `directoryUnusable` or `spawnFailed`. After an error, nothing is left behind.
    static func start(directory: String) async throws(TestKitError) -> Guardian {
        let (keepAliveStream, keepAlive) = AsyncStream<Void>.makeStream()
        let (readiness, ready) = AsyncStream<Void>.makeStream()
        // Use a detached task, because Subprocess terminates a child when its task is cancelled, and this child must
        // outlive everything else.
        let failure = Task.detached { () -> TestKitError? in
            defer { ready.finish() }
            do {
                let result = try await run(
                    .name("sh"),
                    arguments: ["-c", GuardianScript.watchdog, "zookeeper-testkit-guardian", directory],
                    platformOptions: .ownSession,
                    // Subprocess makes the pipe close-on-exec, so no other child keeps it open.
                    input: .inputWriter,
                    output: .sequence,
                    error: .string(limit: 4096)
                ) { execution in
                    var hasDirectory = false
                    for try await _ in execution.standardOutput {
                        hasDirectory = true
                        ready.yield()
                    }
                    ready.finish()
                    guard hasDirectory else { return }
                    // The shell's standard input is closed when this closure returns.
                    for await _ in keepAliveStream {}
                }
                guard !result.terminationStatus.isSuccess else { return nil }
                let reason = result.standardError.trimmed
                return TestKitError(
                    .directoryUnusable,
                    "Could not create the server's directory \(directory): \(reason). Set TMPDIR to a writable directory."
                )
            } catch {
                return TestKitError(
                    .spawnFailed,
                    "Could not run sh to start the clean-up watchdog for the server's directory: \(error)."
                )
            }
        }
        let end = Task.detached { _ = await failure.value }
        let isReady = await Task.detached { await readiness.first { true } != nil }.value
        if isReady {
            return Guardian(directory: directory, keepAlive: keepAlive, end: end)
        }
        keepAlive.finish()
        throw await failure.value
            ?? TestKitError(
                .spawnFailed, "The clean-up watchdog for \(directory) exited immediately with no error message.")
    }

    /// Makes the guardian kill the server if it is still running and remove the directory. Returns once the guardian
    /// has exited.
    func finish() async {
        keepAlive.finish()
        await end.value
    }

    /// Runs the clean-up in a new shell, for use when the guardian itself has been killed.
    static func sweep(directory: String) async {
        await Task.detached {
            _ = try? await run(
                .name("sh"),
                arguments: ["-c", GuardianScript.cleanUpOnly, "zookeeper-testkit-sweep", directory],
                platformOptions: .ownSession,
                output: .discarded
            )
        }.value
    }
}

extension PlatformOptions {
    /// Options that start a child process in its own session, so that it does not receive signals that a terminal or
    /// shell sends to this process's group.
    static var ownSession: PlatformOptions {
        var options = PlatformOptions()
        options.createSession = true
        return options
    }
}

extension String {
    /// The string without leading or trailing whitespace.
    var trimmed: String {
        let front = drop(while: \.isWhitespace)
        guard let last = front.lastIndex(where: { !$0.isWhitespace }) else { return "" }
        return String(front[...last])
    }
}
#endif
