import Glibc
import ZooKeeperLocks

/// Appends lines to a file shared by all workers, so that the order of the lines reflects the order of events.
struct EventLog: Sendable {
    enum Claim: String {
        case alone, shared
    }

    private let descriptor: Int32
    private let name: String

    /// Returns `nil` if the file does not exist.
    init?(file: String, name: String) {
        descriptor = open(file, O_WRONLY | O_APPEND | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        self.name = name
    }

    func begin(_ claim: Claim, _ node: String, _ token: FencingToken?) {
        append("begin \(claim) \(name) \(node)" + (token.map { " \($0)" } ?? ""))
    }

    func end(_ claim: Claim, _ node: String, from: Int, to: Int) {
        append("end \(claim) \(name) \(node) \(from) \(to)")
    }

    private func append(_ line: String) {
        // Use a single write, which the kernel appends atomically.
        _ = "\(line)\n".withCString { write(descriptor, $0, strlen($0)) }
    }
}
