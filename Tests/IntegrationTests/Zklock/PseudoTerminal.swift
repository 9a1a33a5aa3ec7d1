import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper

/// A real pseudo-terminal that runs a shell, so that tests can type into it and exercise the kernel's job control.
final class PseudoTerminal: Sendable {
    private let master: Int32
    /// Closed during teardown to stop the reader thread.
    private let stopSocket: Int32
    private let shell: pid_t
    private let output: Recorder<String>
    private let chunks: AsyncStream<Void>
    private let continuation: AsyncStream<Void>.Continuation

    /// Starts bash as the session leader of a new terminal, waits for its prompt and runs `body`. The terminal and its
    /// processes are torn down afterwards.
    ///
    /// - Parameter environment: Variables to set in addition to ``Zklock/environment``.
    static func with<R>(
        _ zklock: Zklock, environment: [String] = [], isolation: isolated (any Actor)? = #isolation,
        _ body: (PseudoTerminal) async throws -> sending R
    ) async throws -> sending R {
        let terminal = try PseudoTerminal(zklock.environment + environment)
        do {
            try await terminal.waitForOutput("$ ")
            let result = try await body(terminal)
            terminal.end()
            return result
        } catch {
            terminal.end()
            throw error
        }
    }

    private init(_ environment: [String]) throws {
        var master: Int32 = -1
        var slave: Int32 = -1
        var size = winsize(ws_row: 24, ws_col: 100, ws_xpixel: 0, ws_ypixel: 0)
        var name = [CChar](repeating: 0, count: 256)
        let opened = openpty(&master, &slave, &name, nil, &size)
        try #require(opened == 0)
        _ = fcntl(master, F_SETFD, FD_CLOEXEC)

        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF) | Int16(0x80))
        var mask = sigset_t()
        sigemptyset(&mask)
        posix_spawnattr_setsigmask(&attributes, &mask)
        // If a script starts the tests in the background, they ignore these signals, and the shell would inherit that.
        for signal in [SIGINT, SIGQUIT] { sigaddset(&mask, signal) }
        posix_spawnattr_setsigdefault(&attributes, &mask)
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        // The first terminal that a session leader opens becomes its controlling terminal.
        posix_spawn_file_actions_addopen(&actions, 0, name, O_RDWR, 0)
        posix_spawn_file_actions_adddup2(&actions, 0, 1)
        posix_spawn_file_actions_adddup2(&actions, 0, 2)
        posix_spawn_file_actions_addclose(&actions, slave)
        let arguments = Self.copies(["bash", "--norc", "--noprofile", "-i"])
        let inherited = [
            "PATH", "HOME", "LD_LIBRARY_PATH", "SWIFT_BACKTRACE", "ASAN_OPTIONS", "TSAN_OPTIONS",
        ].compactMap { (key: String) -> String? in getenv(key).map { "\(key)=\(String(cString: $0))" } }
        let variables = Self.copies(
            inherited + ["TERM=xterm", "PS1=$ "] + environment)
        defer { for pointer in arguments + variables { free(pointer) } }
        var shell: pid_t = 0
        let status = posix_spawn(&shell, "/bin/bash", &actions, &attributes, arguments + [nil], variables + [nil])
        try #require(status == 0)
        close(slave)
        self.master = master
        self.shell = shell
        let output = Recorder<String>()
        self.output = output
        let (chunks, continuation) = AsyncStream.makeStream(of: Void.self)
        self.chunks = chunks
        var stopSocket: [Int32] = [-1, -1]
        let paired = socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &stopSocket)
        try #require(paired == 0)
        self.stopSocket = stopSocket[1]
        Reader(master: master, stopSocket: stopSocket[0], continuation: continuation) { text in output.append(text) }
            .start()
        self.continuation = continuation
    }

    private static func copies(_ texts: [String]) -> [UnsafeMutablePointer<CChar>?] { texts.map { strdup($0) } }

    /// Reads the terminal's output on a dedicated thread and closes the terminal when it finishes. No other thread may
    /// close it, because this thread could then read from a reused descriptor number and consume data meant for another
    /// test.
    private struct Reader: Sendable {
        let master: Int32
        /// One end of a socket pair. Closing the other end stops the thread.
        let stopSocket: Int32
        let continuation: AsyncStream<Void>.Continuation
        let add: @Sendable (String) -> Void

        func start() {
            DetachedThread.start("terminal") {
                while let text = next() {
                    add(text)
                    continuation.yield()
                }
                continuation.finish()
                // The shell may have exited by itself, so wait for the teardown before closing the descriptors.
                var end = pollfd(fd: stopSocket, events: Int16(POLLIN), revents: 0)
                while poll(&end, 1, -1) < 0, errno == EINTR {}
                close(master)
                close(stopSocket)
            }
        }

        /// Returns the next chunk of output, or `nil` at the end.
        private func next() -> String? {
            var sources = [master, stopSocket].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
            while poll(&sources, nfds_t(sources.count), -1) < 0 {
                guard errno == EINTR else { return nil }
            }
            guard sources[1].revents == 0 else { return nil }
            var buffer = [UInt8](repeating: 0, count: 4096)
            let count = read(master, &buffer, buffer.count)
            return count > 0 ? String(decoding: buffer[..<count], as: UTF8.self) : nil
        }
    }

    /// All output so far.
    var text: String { output.all.joined() }

    func type(_ text: String) {
        var bytes = Array(text.utf8)
        _ = write(master, &bytes, bytes.count)
    }

    func enter(_ line: String) { type(line + "\n") }

    /// Waits until `text` has appeared `count` times. Typed input is echoed, so it counts too.
    func waitForOutput(_ text: String, times count: Int = 1, sourceLocation: SourceLocation = #_sourceLocation)
        async throws
    {
        try await waitForOutput(sourceLocation: sourceLocation) {
            $0.split(separator: text, omittingEmptySubsequences: false).count > count
        }
    }

    /// Waits until the output so far satisfies `predicate`. As in `waitUntil`, the deadline only ends a test that hangs.
    func waitForOutput(sourceLocation: SourceLocation = #_sourceLocation, _ predicate: (String) -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(120)
        let timer = TimerThread.shared.schedule(at: deadline) { [continuation] in continuation.yield() }
        defer { TimerThread.shared.cancel(timer) }
        var iterator = chunks.makeAsyncIterator()
        while !predicate(text) {
            try #require(ContinuousClock.now < deadline, "\(self.text)", sourceLocation: sourceLocation)
            let chunk: Void? = await iterator.next()
            try #require(chunk != nil, "\(self.text)", sourceLocation: sourceLocation)
        }
    }

    /// Kills the processes of the shell's session. A hang-up is not enough, because a leading `zklock elect` outlives it.
    private func end() {
        kill(shell, SIGKILL)
        let processes = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        for process in processes.compactMap({ pid_t($0) }) where getsid(process) == shell { kill(process, SIGKILL) }
        waitpid(shell, nil, 0)
        close(stopSocket)
    }
}
