import Glibc
import Locking

/// The latest reason why each server of a handle could not be reached, since the handle was last connected.
///
/// The C client reports these reasons only in its log.
final class ConnectionFailures: Sendable {
    struct Failure: Hashable {
        var server: String
        /// The value of `errno`.
        var number: Int32

        var reason: String {
            switch number {
            // The C client sets `EHOSTDOWN` when it reads the end of the stream.
            case EHOSTDOWN, ECONNRESET, EPIPE: "the server closed the connection"
            case ETIMEDOUT: "no response"
            case EMFILE, ENFILE: ZooKeeperError.descriptorShortage(number).detail
            default: String(cString: strerror(number))
            }
        }

        /// Whether this process, and not the server, is the cause.
        var isDescriptorShortage: Bool { number == EMFILE || number == ENFILE }
    }

    private struct State {
        var addresses: [String] = []
        var numbers: [String: Int32] = [:]
        /// Whether the next failure is that of an attempt which the bridge has ended because the server was silent.
        var isTimingOut = false
    }

    private let state = Locked(State())

    var all: [Failure] {
        state.withLock { $0.numbers }.sorted { $0.key < $1.key }.map { Failure(server: $0.key, number: $0.value) }
    }

    /// The failures as text, one for each server.
    var causes: [String] { all.map { "\($0.server): \($0.reason)" } }

    /// Sets the addresses whose failures are recorded.
    func track(_ addresses: [String]) {
        state.withLock { state in
            state.addresses = addresses
            state.numbers = state.numbers.filter { addresses.contains(Bridge.address($0.key)) }
        }
    }

    func connected() {
        state.withLock { ($0.numbers, $0.isTimingOut) = ([:], false) }
    }

    /// Records the next failure as a timeout, whatever the C client reports.
    func expectTimeout() { state.withLock { $0.isTimingOut = true } }

    /// Records a line of the C client's log if it has the form `Socket 10.0.0.1:2181 zk retcode=-4, errno=111(…): …`.
    func read(_ line: String) {
        guard let middle = line.firstRange(of: " zk retcode="), let start = line.firstRange(of: "Socket "),
            start.upperBound <= middle.lowerBound, let label = line[middle.upperBound...].firstRange(of: "errno="),
            let number = Int32(line[label.upperBound...].prefix { $0.isNumber })
        else { return }
        record(number, at: String(line[start.upperBound..<middle.lowerBound]))
    }

    func record(_ number: Int32, at server: String) {
        state.withLock { state in
            defer { state.isTimingOut = false }
            // All handles format the address in one buffer, so it may be garbled or belong to another handle.
            guard state.addresses.contains(Bridge.address(server)) else { return }
            state.numbers[server] = state.isTimingOut ? ETIMEDOUT : number
        }
    }
}
