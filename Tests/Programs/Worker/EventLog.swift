import Glibc

/// Appends lines to a file shared by all processes. Writes are unbuffered, so the lines survive if the process is
/// killed.
struct EventLog {
    private let descriptor: Int32

    init(_ file: String) { descriptor = open(file, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600) }

    func append(_ line: String) {
        _ = "\(line)\n".withCString { write(descriptor, $0, strlen($0)) }
    }
}
