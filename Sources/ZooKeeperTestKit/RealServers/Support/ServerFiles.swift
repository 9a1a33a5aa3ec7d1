#if Tools && canImport(Glibc)
import FoundationEssentials
import Glibc

/// The files of one server, all stored in a dedicated directory.
struct ServerFiles: Sendable {
    /// The directory that contains all of the server's files.
    let directory: String

    var settings: String { directory + "/zoo.cfg" }
    var data: String { directory + "/data" }
    var log: String { directory + "/server.log" }
    /// The logback configuration file, for servers that use logback.
    var logging: String { directory + "/logback.xml" }
    /// The JAAS configuration file, for servers that use SASL.
    var login: String { directory + "/jaas.conf" }
    /// The server's PID file. The guardian kills the process recorded in every `.pid` file in the directory.
    var processIdentifier: String { directory + "/server.pid" }

    /// Chooses the name of a new directory in `TMPDIR` (or `/tmp`). The guardian creates the directory.
    init(environment: [String: String]) {
        var parent = environment["TMPDIR"] ?? "/tmp"
        // The path must be absolute, because the server has a different working directory.
        parent = FileQueries.real.absolute(parent)
        // The server is identified by the directory that it reports, which has no double slashes, so remove them.
        parent = parent.split(separator: "/").map { "/" + $0 }.joined()
        directory = "\(parent)/zookeeper-testkit-\(getpid())-\(String(UInt64.random(in: 0 ... .max), radix: 36))"
    }

    /// Whether the directory exists.
    var directoryExists: Bool { access(directory, F_OK) == 0 }

    /// Whether the guardian has started to remove the directory but has not finished.
    var isBeingRemoved: Bool { access(directory + ".gone", F_OK) == 0 }

    /// Removes the PID file after the process has exited.
    func removeProcessIdentifier() {
        unlink(processIdentifier)
    }

    /// Writes the member number to the `myid` file, which the server reads at startup.
    /// - Throws: `directoryUnusable`, including the system error message.
    func write(memberNumber: Int) throws(TestKitError) {
        guard mkdir(data, 0o700) == 0 || errno == EEXIST else { throw Self.failure("create", data) }
        try Self.write("\(memberNumber)\n", to: data + "/myid")
    }

    /// Returns the error for a file operation that has just set `errno`.
    static func failure(_ step: String, _ path: String) -> TestKitError {
        TestKitError(.directoryUnusable, "Could not \(step) \(path): \(String(cString: strerror(errno))).")
    }

    /// Creates or overwrites a file with the given text.
    /// - Throws: `directoryUnusable`, including the system error message.
    static func write(_ text: String, to path: String) throws(TestKitError) {
        let isWritten = FileManager.default.createFile(
            atPath: path, contents: Data(text.utf8), attributes: [.posixPermissions: 0o600])
        guard isWritten else { throw failure("write", path) }
    }

    /// Returns the last lines of the log, or an empty string if there is none.
    ///
    /// Of consecutive `srvr` probes it keeps only the last, because a failed start logs thousands after its cause.
    func logTail(lines: Int = 30) -> String {
        guard let bytes = try? Data(contentsOf: URL(filePath: log), options: .alwaysMapped) else { return "" }
        var tail: [String] = []
        var precedesProbe = false
        var unread = bytes.suffix(1 << 20)
        while tail.count < lines, !unread.isEmpty {
            let start = unread.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? unread.startIndex
            let lineBytes = unread[start...]
            unread = unread.dropLast(lineBytes.count + 1)
            guard !lineBytes.isEmpty else { continue }
            let line = String(decoding: lineBytes, as: UTF8.self)
            let isProbe = line.contains("Processing srvr command")
            if !(isProbe && precedesProbe) { tail.append(line) }
            precedesProbe = isProbe
        }
        return tail.reversed().joined(separator: "\n")
    }
}
#endif
