#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import Locking

/// The most recent connection failure for each server of a handle since the handle was last connected.
///
/// The C client reports these failures only in its log.
final class ConnectionFailures: Sendable {
    private struct State {
        var addresses: [String] = []
        var numbers: [String: Int32] = [:]
        /// The cause of the next failure, if that comes from an attempt that the transport has aborted.
        var expected: Int32?
    }

    private let state = Locked(State())

    var all: [ConnectionFailure] {
        state.withLock { $0.numbers }.sorted { $0.key < $1.key }.map {
            ConnectionFailure(server: $0.key, number: $0.value)
        }
    }

    /// A description of each server's failure.
    var causes: [String] { all.map(\.description) }

    /// Sets the addresses whose failures are recorded.
    func track(_ addresses: [String]) {
        state.withLock { state in
            state.addresses = addresses
            state.numbers = state.numbers.filter { addresses.contains(HostResolver.address(of: $0.key)) }
        }
    }

    func connected() {
        state.withLock { ($0.numbers, $0.expected) = ([:], nil) }
    }

    /// Records the next failure with this `errno`, regardless of the error that the C client reports.
    func expect(_ number: Int32) { state.withLock { $0.expected = number } }

    /// Records a failure if the log line has the form `Socket 10.0.0.1:2181 zk retcode=-4, errno=111(…): …`.
    func read(_ line: String) {
        guard let middle = line.firstRange(of: " zk retcode="), let start = line.firstRange(of: "Socket "),
            start.upperBound <= middle.lowerBound, let label = line[middle.upperBound...].firstRange(of: "errno="),
            let number = Int32(line[label.upperBound...].prefix { $0.isNumber })
        else { return }
        record(number, at: String(line[start.upperBound..<middle.lowerBound]))
    }

    func record(_ number: Int32, at server: String) {
        state.withLock { state in
            defer { state.expected = nil }
            // All handles format the address in the same buffer, so it may be garbled or belong to another handle.
            guard state.addresses.contains(HostResolver.address(of: server)) else { return }
            state.numbers[server] = state.expected ?? number
        }
    }
}
#endif
