#if Tools && canImport(Glibc)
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
        if !parent.hasPrefix("/"), let current = getcwd(nil, 0) {
            parent = String(cString: current) + "/" + parent
            free(current)
        }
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
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure("create", path) }
        defer { close(descriptor) }
        var rest = Array(text.utf8)[...]
        while !rest.isEmpty {
            let written = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if written < 0, errno == EINTR { continue }
            guard written > 0 else { throw failure("write", path) }
            rest = rest.dropFirst(written)
        }
    }

    /// Returns the last lines of the log, or an empty string if there is none.
    func logTail(lines: Int = 30) -> String {
        let descriptor = open(log, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return "" }
        defer { close(descriptor) }
        let size = lseek(descriptor, 0, SEEK_END)
        let start = max(0, size - 16_384)
        var bytes = [UInt8](repeating: 0, count: max(0, size - start))
        let count = bytes.withUnsafeMutableBytes { pread(descriptor, $0.baseAddress, $0.count, start) }
        let text = String(decoding: bytes.prefix(max(0, count)), as: UTF8.self)
        return text.split(separator: "\n").suffix(lines).joined(separator: "\n")
    }
}
#endif
