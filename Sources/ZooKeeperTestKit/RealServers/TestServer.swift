#if Tools && canImport(Glibc)
import ZooKeeper
import _ZooKeeperMutex

/// A real ZooKeeper server for tests, run as a child process with its own directory.
///
/// ```swift
/// try await TestServer.with { server in
///     // connect to server.connectString
/// }
/// ```
///
/// The server listens on a free port on 127.0.0.1, which stays reserved as long as this object exists. The server is
/// always shut down and its directory removed: when the body returns or throws, when the task is cancelled, and even
/// when this process is interrupted or killed.
///
/// All methods may be called from any task.
public final class TestServer: Sendable {
    enum Lifecycle {
        case down
        case launching
        case up(ServerProcess, exit: Task<String, Never>)
        case shutDown
    }

    let configuration: Configuration
    let files: ServerFiles
    let lifecycle = Locked(Lifecycle.down)
    /// The security settings for the next start.
    let security: Locked<ServerSecurity>
    /// The server's ensemble membership, or `nil` for a standalone server.
    let membership: QuorumMembership?
    private let installation: ServerInstallation
    private let reservation: PortReservation
    private let guardian: Guardian

    /// Prepares the directory and the port without starting the server. Call `end` to clean up.
    init(
        _ configuration: Configuration,
        _ membership: QuorumMembership? = nil,
        environment: [String: String]
    ) async throws(TestKitError) {
        try configuration.validate()
        self.configuration = configuration
        self.membership = membership
        security = Locked(ServerSecurity(sasl: configuration.sasl))
        installation = try ServerInstallation(environment: environment)
        reservation = try PortReservation.any()
        files = ServerFiles(environment: environment)
        guardian = try await Guardian.start(directory: files.directory)
    }

    /// The connect string for clients, such as `127.0.0.1:12345`. It does not change when the server restarts.
    public var connectString: String { "127.0.0.1:\(port)" }
    /// The client port, which is the `secureClientPort` of a TLS server. It does not change when the server restarts.
    public var port: Int { reservation.port }
    /// The server's member number (ZooKeeper's `myid`), starting from 1, or `nil` for a standalone server.
    public var memberNumber: Int? { membership?.number }
    /// The path of the server's directory, which is removed when the server is permanently shut down.
    public var directory: String { files.directory }
    /// The length of a server tick.
    public var tickTime: Duration { configuration.tickTime }
    /// The last 30 lines of the server's log, or an empty string if there is no log. Of consecutive `srvr` commands,
    /// with which the test kit polls the server, it has only the last.
    public var logTail: String { files.logTail() }

    /// Starts a server, runs `body` with it, and always shuts the server down afterwards.
    ///
    /// By the time this method returns or throws, the server has exited and its directory has been removed. Cancelling
    /// the task aborts a startup that is in progress. Once `body` is running, it must handle cancellation itself.
    ///
    /// - Parameters:
    ///   - configuration: The server configuration.
    ///   - isolation: The actor on which `body` runs.
    ///   - body: The closure that uses the server. Do not use the server after it returns.
    /// - Returns: The value returned by `body`.
    /// - Throws: Any error thrown by `body`. If the server cannot be started, a `TestKitError` with the code
    ///   `javaMissing`, `jarsMissing`, `invalidConfiguration`, `directoryUnusable`, `noFreePort`, `addressInUse`,
    ///   `spawnFailed`, `exitedEarly` or `notReady`. If the directory cannot be removed, a `TestKitError` with the code
    ///   `leftBehind`. If the task is cancelled before the server is ready, `CancellationError`.
    public static func with<R>(
        _ configuration: Configuration = .init(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (TestServer) async throws -> sending R
    ) async throws -> sending R {
        try await with(configuration, environment: EnvironmentVariables.current(), isolation: isolation, body)
    }

    /// Runs `body` with a server that uses a custom environment. Used by the test kit's own tests.
    static func with<R>(
        _ configuration: Configuration,
        environment: [String: String],
        isolation: isolated (any Actor)? = #isolation,
        _ body: (TestServer) async throws -> sending R
    ) async throws -> sending R {
        let server = try await started { try await TestServer(configuration, environment: environment) }
        return try await server.ending(after: body)
    }

    /// Permanently shuts down the server and removes its directory, even if the task is cancelled.
    func end() async throws(TestKitError) {
        // Kill instead of calling `stop`: a graceful JVM shutdown takes a third of a second, and the data is discarded.
        await killPermanently()
        await guardian.finish()
        if files.directoryExists || files.isBeingRemoved {
            await Guardian.sweep(directory: directory)
        }
        if files.directoryExists || files.isBeingRemoved {
            throw TestKitError(.leftBehind, "Could not remove \(directory); remove it manually.")
        }
    }

    /// Writes the configuration files and starts the process.
    func launch() async throws(TestKitError) -> (process: ServerProcess, exit: Task<String, Never>) {
        let security = security.withLock { $0 }
        let settings = ServerSettings(configuration, membership, security, port: port, dataDirectory: files.data)
        if let login = security.loginConfiguration { try ServerFiles.write(login, to: files.login) }
        if let membership { try files.write(memberNumber: membership.number) }
        try ServerFiles.write(settings.text, to: files.settings)
        try ServerFiles.write(JavaCommand.logback, to: files.logging)
        let archive = await ClassArchives.shared.archive(for: installation)
        let command = JavaCommand(installation, configuration, security, files: files, archive: archive)
        return try await ServerProcess.launch(command.words, files: files)
    }
}
#endif
