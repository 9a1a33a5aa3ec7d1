#if Tools && canImport(Glibc)
import Glibc
import Subprocess
import ZooKeeper
import _ZooKeeperMutex

/// One run of a server, from its launch to its exit.
final class ServerProcess: Sendable {
    /// The state of the process. Signals may be sent only in the `running` state, when the PID cannot have been reused.
    private enum Phase {
        case launching
        case running(pid_t)
        case ended
    }

    // Every signal is sent while holding this lock, and the process is reaped only after `ended` has been set under the
    // same lock. A signal therefore never reaches another process that has reused the PID.
    private let phase = Locked(Phase.launching)

    /// Launches the command in the directory of `files`. The child records its PID for the guardian before it executes
    /// the server.
    ///
    /// Returns once the child process is running. Cancellation does not interrupt this.
    /// - Returns: The process, and a task that completes when the process exits and describes its exit status.
    /// - Throws: `spawnFailed`.
    static func launch(
        _ command: [String],
        files: ServerFiles
    ) async throws(TestKitError) -> (process: ServerProcess, exit: Task<String, Never>) {
        let process = ServerProcess()
        let (starts, started) = AsyncStream<Void>.makeStream()
        // Use a detached task, because Subprocess terminates a child when its task is cancelled, and only `TestServer`
        // may terminate this one.
        let exit = Task.detached {
            defer { started.finish() }
            return await process.run(command, files: files) { started.yield() }
        }
        let isStarted = await Task.detached { await starts.first { true } != nil }.value
        guard isStarted else {
            throw TestKitError(.spawnFailed, "Could not run sh to launch the server: \(await exit.value).")
        }
        return (process, exit)
    }

    /// Whether the process is known to have exited.
    var hasEnded: Bool {
        phase.withLock { if case .ended = $0 { true } else { false } }
    }

    /// Sends a signal. Returns `false` if the process has exited.
    @discardableResult
    func send(_ signal: Signal) -> Bool {
        phase.withLock { phase in
            guard case .running(let pid) = phase else { return false }
            return Glibc.kill(pid, signal.rawValue) == 0
        }
    }

    /// Sends SIGSTOP and waits until every thread has stopped, which takes a moment. Returns `false` if the process has
    /// exited.
    func stopExecution() -> Bool {
        phase.withLock { phase in
            guard case .running(let pid) = phase, Glibc.kill(pid, SIGSTOP) == 0 else { return false }
            var information = siginfo_t()
            // WNOWAIT leaves the status for the code that reaps the process. WEXITED makes this wait end if the process
            // is killed.
            while waitid(P_PID, id_t(pid), &information, WSTOPPED | WEXITED | WNOWAIT) != 0 {
                guard errno == EINTR else { return false }
            }
            return information.si_code == Int32(CLD_STOPPED)
        }
    }

    // Before the server starts, its PID must be on disk and the directory must not have been renamed; see
    // `GuardianScript`. File descriptor 3 is used to detect the server's exit: no other process holds that end of the
    // pipe, so it closes when the server exits.
    private static let launcher = """
        cd -- "$1" && echo $$ >"$1/server.pid" && [ -e "$1/server.pid" ] && shift && exec "$@" 3>&1 >>server.log 2>&1
        """

    private func run(
        _ command: [String],
        files: ServerFiles,
        onStart: @Sendable () -> Void
    ) async -> String {
        do {
            let arguments = ["-c", Self.launcher, "zookeeper-testkit-server", files.directory] + command
            let result = try await Subprocess.run(
                .name("sh"),
                arguments: Arguments(arguments),
                platformOptions: .ownSession,
                input: .none,
                output: .sequence,
                error: .discarded
            ) { execution in
                let pid = execution.processIdentifier.value
                phase.withLock { $0 = .running(pid) }
                onStart()
                // An error here means that the process has already exited.
                do {
                    for try await _ in execution.standardOutput {}
                } catch {}
                phase.withLock { phase in
                    // This has no effect on a process that has exited. If the pipe ever closes early, it ensures that
                    // the server exits too.
                    Glibc.kill(pid, SIGKILL)
                    phase = .ended
                }
            }
            files.removeProcessIdentifier()
            return String(describing: result.terminationStatus)
        } catch {
            phase.withLock { $0 = .ended }
            return String(describing: error)
        }
    }
}
#endif
