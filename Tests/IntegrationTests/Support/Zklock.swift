import FoundationEssentials
import Glibc
import Subprocess
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Runs the built `zklock` executable, as a shell script would.
struct Zklock: Sendable {
    let path: String
    let servers: String
    /// The environment for scripts that invoke zklock as `"$ZKLOCK"`.
    var environment: [String] { ["ZKLOCK_SERVERS=\(servers)", "ZKLOCK=\(path)"] }

    init(_ configuration: ZooKeeperClient.Configuration) throws {
        path = try BuiltProgram("zklock").path
        servers = configuration.servers
    }

    struct RunResult: Sendable {
        /// The exit status as a shell reports it, which is 128 + n for signal n.
        var status: Int32
        var output: String
        var error: String
        var elapsed: Duration
    }

    /// Runs zklock and waits for it to exit.
    func run(_ arguments: [String]) async throws -> RunResult {
        let start = ContinuousClock.now
        let result = try await Subprocess.run(
            .name("env"), arguments: Arguments(["ZKLOCK_SERVERS=\(servers)", path] + arguments), input: .none,
            output: .string(limit: 10_000_000), error: .string(limit: 1_000_000))
        return RunResult(
            status: result.terminationStatus.shellStatus, output: result.standardOutput, error: result.standardError,
            elapsed: .now - start)
    }

    /// Runs a command line whose arguments contain no spaces, and checks its status and what it prints on either stream.
    @discardableResult func check(
        _ line: String, status: Int32 = 0, prints texts: String..., sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> RunResult {
        let ended = try await runRetryingConnection(line.split(separator: " ").map(String.init))
        let missing = texts.filter { !(ended.output + ended.error).contains($0) }
        #expect(ended.status == status && missing.isEmpty, "\(missing) in \(ended)", sourceLocation: sourceLocation)
        return ended
    }

    /// Runs zklock, retrying if it could not connect in time. `--try` allows only two seconds to connect, which may not
    /// be enough on a busy machine.
    func runRetryingConnection(_ arguments: [String]) async throws -> RunResult {
        for _ in 1...5 {
            let ended = try await run(arguments)
            guard ended.status == 125, ended.error.contains("no server at \(servers)") else { return ended }
        }
        return try await run(arguments)
    }

    /// A callback that is invoked once, with zklock's process ID, when zklock or its command prints a given text.
    typealias Reaction = @Sendable (pid_t) async throws -> Void

    /// Runs zklock, calls `body` with its process ID once `ready` appears on standard output, and waits for it to exit.
    func run(_ arguments: [String], whenReady body: @escaping Reaction) async throws -> RunResult {
        try await run(arguments, onOutput: ["ready": body])
    }

    /// Runs zklock, calls each reaction on the first line that contains its key, and waits for zklock to exit.
    func run(
        _ arguments: [String], onOutput: [String: Reaction] = [:], onError: [String: Reaction] = [:]
    ) async throws -> RunResult {
        let start = ContinuousClock.now
        let result = try await Subprocess.run(
            .name("env"), arguments: Arguments(["ZKLOCK_SERVERS=\(servers)", path] + arguments), input: .none,
            output: .sequence, error: .sequence
        ) { execution in
            // `env` execs zklock, so the process ID is the same.
            let pid = execution.processIdentifier.value
            let error = execution.standardError
            let errors = Task { try await Self.read(error.strings(), of: pid, onError) }
            let output = try await Self.read(execution.standardOutput.strings(), of: pid, onOutput)
            return (output, try await errors.value)
        }
        return RunResult(
            status: result.terminationStatus.shellStatus, output: result.closureResult.0, error: result.closureResult.1,
            elapsed: .now - start)
    }

    private static func read<Lines: AsyncSequence>(
        _ lines: Lines, of pid: pid_t, _ reactions: [String: Reaction]
    ) async throws -> String where Lines.Element == String {
        var pending = reactions
        var text = ""
        for try await line in lines {
            text += line + "\n"
            for (key, body) in pending where line.contains(key) {
                pending[key] = nil
                try await body(pid)
            }
        }
        return text
    }

    /// Waits for the first snapshot of the `/x` queue that satisfies `condition`.
    static func queue(
        _ client: ZooKeeperClient, where condition: (QueueSnapshot) -> Bool
    ) async throws -> QueueSnapshot {
        for try await queue in client.queueChanges(of: try NodePath("/x")) where condition(queue) { return queue }
        throw CancellationError()
    }

    /// Returns the process ID of zklock's guardian, which exists even before the command starts.
    static func guardian(of pid: pid_t) throws -> pid_t {
        let processes = try FileManager.default.contentsOfDirectory(atPath: "/proc").compactMap { pid_t($0) }
        // Ignore errors, because other processes may exit during the scan.
        return try #require(processes.first { (try? StubbornCommand.parent(of: $0)) == pid }, "no child of \(pid)")
    }
}

extension TerminationStatus {
    fileprivate var shellStatus: Int32 {
        switch self {
        case .exited(let code): Int32(code)
        case .signaled(let signal): 128 + Int32(signal)
        }
    }
}

/// Runs `body` with zklock and a client, which share an empty chroot.
func withZklock(_ body: (Zklock, ZooKeeperClient) async throws -> Void) async throws {
    try await SharedServer.withRoot { configuration in
        try await ZooKeeperClient.with(configuration) { try await body(Zklock(configuration), $0) }
    }
}

/// Runs `body` with a temporary directory, which is removed afterwards.
func withDirectory<R>(
    isolation: isolated (any Actor)? = #isolation, _ body: (String) async throws -> sending R
) async throws -> sending R {
    let path = FileManager.default.temporaryDirectory.path + "/zklock-test-\(UInt64.random(in: 0 ... .max))"
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: false)
    do {
        let result = try await body(path)
        try FileManager.default.removeItem(atPath: path)
        return result
    } catch {
        try? FileManager.default.removeItem(atPath: path)
        throw error
    }
}

/// A command that prints "ready" and then runs until ``finish()`` is called.
struct BlockingCommand {
    private let file: String

    init(in directory: String) { file = "\(directory)/end" }

    var arguments: [String] { ["sh", "-c", "echo ready; while [ ! -e '\(file)' ]; do sleep 0.02; done"] }

    func finish() {
        #expect(FileManager.default.createFile(atPath: file, contents: Data()))
    }
}

/// A command that is hard to stop. It and its descendants all ignore SIGTERM, one descendant is in a new session, and
/// another is an orphan. Each process writes its process ID to a file.
enum StubbornCommand {
    static let roles = ["command", "child", "session", "orphan"]

    static func arguments(_ directory: String) -> [String] {
        let script = """
            trap '' TERM
            wait_for_ever() { echo $BASHPID > $1.new && mv $1.new $1; while :; do sleep 0.05; done; }
            cd '\(directory)'
            wait_for_ever child &
            setsid bash -c "trap '' TERM; echo \\$\\$ > session.new && mv session.new session; while :; do sleep 0.05; done" &
            (setsid bash -c "trap '' TERM; echo \\$\\$ > orphan.new && mv orphan.new orphan; while :; do sleep 0.05; done" &)
            while ! [ -e child -a -e session -a -e orphan ]; do sleep 0.01; done
            echo $$ > command
            echo ready
            while :; do sleep 0.05; done
            """
        return ["bash", "-c", script]
    }

    static func processes(_ directory: String) throws -> [pid_t] {
        try roles.map { role in
            let text = try String(contentsOfFile: "\(directory)/\(role)", encoding: .utf8)
            return try #require(pid_t(text.split(separator: "\n").first ?? ""), "\(role): \(text)")
        }
    }

    static func parent(of pid: pid_t) throws -> pid_t {
        let status = try String(contentsOfFile: "/proc/\(pid)/status", encoding: .utf8)
        let line = status.split(separator: "\n").first { $0.hasPrefix("PPid:") }
        return try #require(line.flatMap { pid_t($0.dropFirst(6)) })
    }

    static func isAlive(_ pid: pid_t) -> Bool {
        guard let stat = try? String(contentsOfFile: "/proc/\(pid)/stat", encoding: .utf8),
            let end = stat.lastIndex(of: ")")
        else { return false }
        // The state is that of the main thread, which can exit before the others.
        let threads = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/task")) ?? []
        return stat[end...].dropFirst(2).first != "Z" || threads.count > 1
    }

    /// Waits for all `processes` to exit and returns when the last one did. There is no notification for this, so it
    /// polls every millisecond on a dedicated thread that other tests cannot delay.
    static func waitForExit(_ processes: [pid_t], atMost limit: Duration = .seconds(30)) async throws
        -> ContinuousClock.Instant
    {
        let end = ContinuousClock.now + limit
        let exitTime = Promise<ContinuousClock.Instant?>()
        DetachedThread.start("until-gone") {
            while processes.contains(where: isAlive), .now < end { usleep(1000) }
            exitTime.resolve(.now < end ? .now : nil)
        }
        return try #require(await exitTime.value(), "still running: \(processes.filter(isAlive))")
    }
}
