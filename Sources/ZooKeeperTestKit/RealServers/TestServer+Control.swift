#if Tools && canImport(Glibc)
import Subprocess
import ZooKeeper
import _ZooKeeperMutex

extension TestServer {
    /// Kills the server with SIGKILL to simulate a crash. Returns once the process has exited, even if the task is
    /// cancelled.
    ///
    /// A concurrent restart that is waiting for this process to begin serving throws `exitedEarly`.
    /// - Throws: `notRunning` if there is no server to kill.
    public func kill() async throws {
        guard let (process, exit) = running, process.send(.kill) else { throw notRunning("kill") }
        _ = await exit.value
    }

    /// Suspends every thread of the server with SIGSTOP, to simulate a long JVM or machine pause.
    ///
    /// After this method returns, the server does nothing until `resume`, `kill` or `restart` is called. The kernel
    /// still accepts connections on its behalf.
    /// - Throws: `notRunning`.
    public func pause() throws {
        guard let (process, _) = running, process.stopExecution() else { throw notRunning("pause") }
    }

    /// Resumes a paused server.
    /// - Throws: `notRunning`.
    public func resume() throws {
        guard let (process, _) = running, process.send(.resume) else { throw notRunning("resume") }
    }

    /// Stops the server gracefully with SIGTERM, followed by SIGKILL if it has not exited after 5 seconds.
    ///
    /// Returns once the process has exited, even if the task is cancelled. Does nothing if the server is not running.
    /// Call `restart` to start the server again.
    public func stop() async {
        guard let (process, exit) = running else { return }
        // Use a detached task, so that cancelling the caller does not shorten the grace period.
        await Task.detached {
            process.send(.terminate)
            // Resume the process in case it is paused, or it would not handle SIGTERM.
            process.send(.resume)
            let killTimer = Task {
                try await Task.sleep(for: .seconds(5))
                process.send(.kill)
            }
            _ = await exit.value
            killTimer.cancel()
        }.value
    }

    /// Restarts the server with the same port and data, killing it first if it is still running.
    ///
    /// Returns once the server is serving requests. An ensemble member does so only after it has joined a quorum.
    ///
    /// - Throws: `busy` if another restart is in progress, or `notRunning` if `with` has already returned. If the
    ///   server fails to start, throws `exitedEarly`, `notReady`, `addressInUse`, `directoryUnusable` or `spawnFailed`.
    ///   Throws `CancellationError` if the task is cancelled. After a failed or cancelled start, the server is not
    ///   running.
    public func restart() async throws {
        if let (process, exit) = running {
            process.send(.kill)
            _ = await exit.value
        }
        try lifecycle.withLock { lifecycle throws(TestKitError) in
            switch lifecycle {
            case .down: lifecycle = .launching
            case .up(let process, _) where process.hasEnded: lifecycle = .launching
            case .launching, .up: throw TestKitError(.busy, "Another restart of \(self.name) is in progress.")
            case .shutDown: throw notRunning("restart")
            }
        }
        let process: ServerProcess
        let exit: Task<String, Never>
        do {
            (process, exit) = try await launch()
        } catch {
            lifecycle.withLock { if case .launching = $0 { $0 = .down } }
            throw error
        }
        let isStillLaunching = lifecycle.withLock { lifecycle in
            guard case .launching = lifecycle else { return false }
            lifecycle = .up(process, exit: exit)
            return true
        }
        do {
            guard isStillLaunching else { throw notRunning("restart") }
            try await waitUntilServing(process, exit)
        } catch {
            process.send(.kill)
            _ = await exit.value
            throw error
        }
    }

    /// Kills the server and rejects all later restarts. Returns once the process has exited, even if the task is
    /// cancelled.
    func killPermanently() async {
        let last = lifecycle.withLock { lifecycle in
            defer { lifecycle = .shutDown }
            return lifecycle
        }
        guard case .up(let process, let exit) = last else { return }
        process.send(.kill)
        _ = await exit.value
    }

    private var running: (process: ServerProcess, exit: Task<String, Never>)? {
        lifecycle.withLock { lifecycle in
            guard case .up(let process, let exit) = lifecycle else { return nil }
            return (process, exit)
        }
    }

    /// Whether the process has been launched and has not exited. A paused process counts as running.
    var isRunning: Bool {
        running.map { !$0.process.hasEnded } ?? false
    }

    var name: String {
        guard let memberNumber else { return "the test server on \(connectString)" }
        return "member \(memberNumber) of the test ensemble, on \(connectString)"
    }

    func notRunning(_ operation: String) -> TestKitError {
        TestKitError(.notRunning, "Cannot \(operation) \(name): it is not running.", logTail: logTail)
    }
}
#endif
