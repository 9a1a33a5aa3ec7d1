import ArgumentParser
import Glibc
import Logging
import ToolArguments
import ZooKeeper

/// The options of all commands that say how to reach the servers, and as which user.
struct ConnectionOptions: ParsableArguments {
    @Option(
        help: .init(
            "The servers (default: $ZKLOCK_SERVERS, else localhost:2181).", valueName: "host:port,...[/chroot]"))
    var servers: String?

    @Option(
        help: .init(
            "How long the servers keep the lock without hearing from zklock (default: 15s; they may adjust it).",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var sessionTimeout: Duration?

    @Option(
        help: .init(
            "A file with user:password in its first line "
                + "(default: $ZKLOCK_AUTH_FILE, else user:password from $ZKLOCK_AUTH).",
            valueName: "file"), completion: .file())
    var authFile: String?

    /// Longer than the library's default, because `--kill-after` uses up part of each lease.
    static let usualSessionTimeout = Duration.seconds(15)
    /// The session timeouts that the client can request.
    static let sessionTimeouts = Duration.seconds(1)...Duration.seconds(600)

    mutating func validate() throws {
        if let sessionTimeout, !Self.sessionTimeouts.contains(sessionTimeout) {
            throw ValidationError("--session-timeout \(sessionTimeout.brief): choose 1 second to 10 minutes")
        }
        servers = try chosenServers()
    }

    /// The servers as ZooKeeper's clients expect them. Available once the command line has been validated.
    var checkedServers: String { servers ?? Self.usualServers }

    private static let usualServers = "localhost:2181"

    private func chosenServers() throws -> String {
        if let servers { return try ServerList(servers, in: "--servers").text }
        return try Environment["ZKLOCK_SERVERS"].map { try ServerList($0, in: "ZKLOCK_SERVERS").text }
            ?? Self.usualServers
    }

    /// - Throws: `ValidationError` if the file with the credential cannot be read, or has none.
    func configuration(sessionTimeout: Duration? = nil, isVerbose: Bool = false) throws -> ZooKeeperClient.Configuration
    {
        var configuration = ZooKeeperClient.Configuration(servers: checkedServers)
        configuration.sessionTimeout = self.sessionTimeout ?? sessionTimeout ?? Self.usualSessionTimeout
        configuration.connectTimeout = .seconds(10)
        configuration.credentials = try credential().map { [$0] } ?? []
        if isVerbose {
            configuration.logger = Logger(label: "zklock") { _ in VerboseLog() }
            configuration.logger.logLevel = .warning
        } else {
            // The errors tell what matters.
            configuration.logger = Logger(label: "zklock") { _ in SwiftLogNoOpLogHandler() }
        }
        return configuration
    }

    /// Whether a credential is named. It may turn out to be missing.
    var namesCredential: Bool {
        authFile != nil || Environment["ZKLOCK_AUTH_FILE"] != nil || Environment["ZKLOCK_AUTH"] != nil
    }

    /// Reads the credential. It never comes from the command line, which everybody on the machine can read.
    ///
    /// Call this only once, since the file may be a pipe.
    func credential() throws -> Credential? {
        if let file = authFile ?? Environment["ZKLOCK_AUTH_FILE"] {
            guard let bytes = SavedText.bytes(ofFile: file) else {
                throw ValidationError("cannot read \(file): \(String(cString: strerror(errno)))")
            }
            return try Credential(saved: bytes, in: file)
        }
        return try Environment.bytes(of: "ZKLOCK_AUTH").map { try Credential(saved: $0, in: "ZKLOCK_AUTH") }
    }

    /// Reads a path from the command line.
    static func path(_ text: String) throws -> NodePath {
        do {
            return try NodePath(text)
        } catch {
            throw ValidationError("'\(text)' is no path in ZooKeeper: \(error.detail)")
        }
    }
}

enum Environment {
    /// Returns the value of a variable; `nil` if it is not set or empty.
    static subscript(_ name: String) -> String? {
        bytes(of: name).map { String(decoding: $0, as: UTF8.self) }
    }

    static func bytes(of name: String) -> [UInt8]? {
        getenv(name).map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) }.flatMap {
            $0.isEmpty ? nil : $0
        }
    }
}
