#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// One server that a client can connect to.
struct ServerRoute: Hashable, Comparable, CustomStringConvertible {
    var address = ""
    /// The host name, if several share the address.
    var name: String?

    var description: String { name.map { "\($0) at \(address)" } ?? address }

    static func < (left: Self, right: Self) -> Bool { left.description < right.description }
}

/// The reason why an attempt to connect to one server failed.
struct ConnectionFailure: Error, Hashable, CustomStringConvertible {
    /// The server's address. It is empty until the failure is recorded.
    var server = ""
    /// The value of `errno`, or 0.
    var number: Int32 = 0
    /// Whether the stream from the server ended, a condition that has no `errno` value.
    var isEndOfStream = false
    /// Set if retrying cannot succeed until a setting, a file or a server's configuration changes.
    var code: ZooKeeperError.Code?
    /// A more specific reason than `number` gives.
    var explanation: String?
    /// The server's host name, if several share its address.
    var hostName: String?

    var route: ServerRoute { ServerRoute(address: server, name: hostName) }

    /// Returns this failure as one of the given server.
    func on(_ route: ServerRoute) -> Self {
        var failure = self
        failure.server = route.address
        failure.hostName = route.name
        return failure
    }

    static func tls(_ explanation: String) -> Self { Self(code: .tlsFailed, explanation: explanation) }
    static func sasl(_ explanation: String) -> Self { Self(code: .authenticationFailed, explanation: explanation) }

    /// The server closed the connection.
    static let closed = Self(isEndOfStream: true)
    static let timedOut = Self(number: ETIMEDOUT)

    var reason: String {
        if let explanation { return explanation }
        if isClosedByServer { return "the server closed the connection" }
        switch number {
        case ETIMEDOUT: return "no response"
        case EMFILE, ENFILE: return ZooKeeperError.descriptorShortage(number).detail
        default: return String(cString: strerror(number))
        }
    }

    var isClosedByServer: Bool { isEndOfStream || number == ECONNRESET || number == EPIPE }

    /// Whether the server closed the connection without responding to the TLS handshake.
    var isUnansweredHandshake: Bool { isClosedByServer && explanation != nil }

    /// Whether the attempt failed because this process ran out of file descriptors, and not because of the server.
    var isDescriptorShortage: Bool { number == EMFILE || number == ENFILE }

    var description: String { "\(route): \(reason)" }
}

extension [ConnectionFailure] {
    /// Lists the failures, naming each reason once with all the servers that it applies to.
    var summary: String {
        var reasons: [String] = []
        for failure in self where !reasons.contains(failure.reason) { reasons.append(failure.reason) }
        return reasons.map { reason in
            "\(filter { $0.reason == reason }.map(\.route.description).joined(separator: ", ")): \(reason)"
        }.joined(separator: "; ")
    }
}
