import ArgumentParser
import ZooKeeper

struct CloseSessionCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "close-session",
        abstract: "Free the locks of a crashed service by closing the session in its session file.",
        discussion: """
            A service with a session file holds a kernel lock on that file while it runs, and this command closes the \
            session only once that lock is free. Keep the file on a local file system: on NFS or in a folder that Docker \
            Desktop shares, the lock can appear free while the service is running. Run it on the same machine and as the same user, with the \
            service's servers, TLS and SASL settings. It first waits for the close delay that the service has recorded.

            Exit status: 0 if the session was closed or had ended, or the file is empty or missing; 124 if the service \
            is still running; 125 if the file cannot be used or the session cannot be closed; 64 for a usage error.

            Examples:
              zklock close-session /run/shop/session
              zklock close-session --watch /run/shop/session
            """)

    @OptionGroup var connection: ConnectionOptions

    @Flag(help: "Keep running as a sidecar, and close the session whenever the service crashes.")
    var watch: Bool = false

    @Argument(help: "The session file (default: $ZOOKEEPER_SESSION_FILE).", completion: .file())
    var file: String?

    func run() async throws {
        guard let path = file ?? Environment["ZOOKEEPER_SESSION_FILE"]?.unquoted, !path.isEmpty else {
            throw ValidationError("specify the session file, or set ZOOKEEPER_SESSION_FILE")
        }
        let configuration = try connection.configuration(isVerbose: watch)
        if watch { return try await watch(path, ZooKeeperClient(configuration)) }
        do {
            guard try LockedSessionFile.hasContents(at: path) else {
                _ = Zklock.writeOutput("\(path.sanitized) is empty or missing, so there is no session to close\n")
                return
            }
            // Connect before emptying the file, so that wrong settings leave the session to the restarted service.
            try await ZooKeeperClient.with(configuration) { client in
                guard let taken = try Self.takeSession(at: path, waits: false) else {
                    Zklock.printMessage("\(path) is locked, so its process or a fork of it is still running")
                    throw ExitCode(ExitStatus.notObtained.rawValue)
                }
                if let dead = taken { try await Self.close(dead, client) }
            }
        } catch let failure as LockedSessionFile.Failure {
            throw ZklockError("session file \(path): \(failure)")
        }
    }

    private func watch(_ path: String, _ client: ZooKeeperClient) async throws {
        var lastProblem: String?
        while true {
            do {
                // Holding the lock of an empty file would keep it from the next process.
                guard try LockedSessionFile.hasContents(at: path), client.state == .connected else {
                    try await Task.sleep(for: .milliseconds(50))
                    continue
                }
                let taken = Promise<Result<SessionRecord??, any Error>>()
                DetachedThread.start("zk-session-file") {
                    taken.resolve(Result { try Self.takeSession(at: path, waits: true) })
                }
                if case let dead?? = try await taken.value().get() {
                    // The next process can crash during this one's delay.
                    Task {
                        do { try await Self.close(dead, client) } catch {
                            Zklock.printMessage("session file \(path): its session is left to expire: \(error)")
                        }
                    }
                }
                lastProblem = nil
            } catch {
                let previousProblem = exchange(&lastProblem, with: "\(error)")
                if previousProblem != lastProblem {
                    Zklock.printMessage("session file \(path): \(error)")
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    /// Empties the file and returns its session. The file is unlocked again before the caller closes that session.
    /// Returns `nil` if another process has locked the file, or `.some(nil)` if it was empty.
    private static func takeSession(at path: String, waits: Bool) throws -> SessionRecord?? {
        try LockedSessionFile.lock(path, isForClient: false, waits: waits).map { try $0.takeSession() }
    }

    private static func close(_ dead: SessionRecord, _ client: ZooKeeperClient) async throws {
        let wasOpen = try await client.closeSession(of: dead)
        Zklock.writeOutput(
            wasOpen
                ? "closed session \(dead.id.hexadecimal)\n"
                : "session \(dead.id.hexadecimal) had already ended, or belongs to other servers\n")
    }
}
