#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

extension ZooKeeperClient {
    /// An implementation of the connection to the servers. The package's traits determine which are built; see
    /// <doc:Platforms>.
    public struct TransportKind: Hashable, Sendable, CustomStringConvertible {
        /// The name that selects this transport in `ZOOKEEPER_TRANSPORT`.
        public let description: String

        /// ZooKeeper's C client, which is available on Linux with glibc.
        ///
        /// On Debian, `libzookeeper-mt-dev` provides the headers and the multi-threaded build, which are enough without
        /// TLS and SASL. The single-threaded build in `libzookeeper-st2` uses less CPU time, and hands a contended lock
        /// over faster. The C clients of Debian 11 and Ubuntu 22.04 are too old, and Amazon Linux and RHEL have no
        /// official package.
        ///
        /// The single-threaded build needs two file descriptors for each plain session, and removes unused watches when
        /// it needs room. The multi-threaded build needs four and two threads, and its watches count towards the limit
        /// until they fire. Child processes inherit no descriptor.
        ///
        /// The package loads the library at run time without exposing its symbols, so other code in the process can use
        /// its own copy. It must be an ordinary shared build, because the package rewrites its imports of socket and
        /// thread functions.
        ///
        /// The packet that restores the watches after a reconnect must fit into the servers' `jute.maxbuffer` and, with
        /// more than one credential, into the socket's send buffer. Otherwise a reconnect ends the session. With the
        /// Linux default for `net.core.wmem_max`, the buffer holds about 300,000 bytes of paths. Set it to 4,000,000 to
        /// allow the full 1,000,000 bytes.
        ///
        /// The published benchmarks use this transport.
        public static let cClient = TransportKind(description: "c")

        /// This package's implementation of ZooKeeper's protocol over SwiftNIO, which needs the trait `NIOTransport`.
        ///
        /// It sends the same requests as the C client. One thread, which is separate from your own event loops, serves
        /// all sessions, and each session has one file descriptor. A handler that blocks one of your event loops
        /// therefore cannot make a session expire. SwiftNIO makes the process ignore `SIGPIPE`, and child processes
        /// inherit its epoll descriptor, but no socket. A response of more than 64 MiB fails with `dataTooLarge`, but a
        /// listing is that large only with more than about a million contenders. If a port belongs to another service,
        /// the client tries the remaining servers before it throws `notZooKeeper`.
        ///
        /// The trait adds SwiftNIO, swift-nio-ssl, swift-certificates, swift-crypto and swift-asn1 to the build. SASL
        /// uses the same system libraries as with the C client.
        public static let nio = TransportKind(description: "nio")
    }
}

extension ZooKeeperClient.TransportKind {
    /// The transports in this build, with the preferred one first.
    package static var built: [Self] {
        var kinds: [Self] = []
        #if canImport(Glibc) && !PORTABLE && (CTransport || !NIOTransport)
        kinds.append(.cClient)
        #endif
        #if NIOTransport
        kinds.append(.nio)
        #endif
        return kinds
    }

    /// - Parameter setting: The name of the setting that `name` comes from, for the error.
    static func named(_ name: String, in setting: String) throws(ZooKeeperError) -> Self {
        if let kind = [Self.cClient, .nio].first(where: { $0.description == name.unquoted.lowercased() }) {
            return kind
        }
        throw ZooKeeperError(
            .invalidArgument, operation: "configure",
            detail: name.lineEndProblem.map { "\(setting) \($0)" }
                ?? "'\(name.sanitized)' is not a valid \(setting): set it to c or nio")
    }

    /// Returns the transport that `ZOOKEEPER_TRANSPORT` selects, or `nil` if the variable is unset or empty.
    package static func fromEnvironment() throws(ZooKeeperError) -> Self? {
        guard let name = getenv("ZOOKEEPER_TRANSPORT"), name.pointee != 0 else { return nil }
        return try named(String(cString: name), in: "ZOOKEEPER_TRANSPORT")
    }

    /// Returns the transport to use; see ``ZooKeeperClient/Configuration/transport``.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing`` if that transport was not built, or
    ///   ``ZooKeeperError/Code/invalidArgument`` if the environment specifies an unknown one.
    package static func select(_ configured: Self?) throws(ZooKeeperError) -> Self {
        let requested: Self? = if let configured { configured } else { try fromEnvironment() }
        let kind = requested ?? preferred
        guard built.contains(kind) else { throw kind.notBuiltError }
        return kind
    }

    private static var preferred: Self {
        #if canImport(Glibc) && !PORTABLE && CTransport && NIOTransport
        do {
            _ = try CClient.opened()
        } catch {
            if error.code == .libraryMissing { return .nio }
        }
        #endif
        return built.first ?? .nio
    }

    /// Describes what verifies the servers' certificates for this transport. This call can block.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    package func verifierName(for tls: TLS) throws(ZooKeeperError) -> String {
        #if NIOTransport
        if self == .nio { return try NIOTLSConnector(tls).verifierName }
        #endif
        #if canImport(Glibc) && !PORTABLE
        return try OpenSSL.shared().version
        #else
        throw notBuiltError
        #endif
    }

    var notBuiltError: ZooKeeperError {
        let detail =
            self == .nio
            ? "this build does not include the SwiftNIO transport: enable the package trait NIOTransport"
            : "this build does not include ZooKeeper's C client, which needs Linux with glibc: there, enable the "
                + "package trait CTransport; elsewhere, select the transport nio"
        let hint = Self.built.isEmpty ? ". MemoryEnsemble, from ZooKeeperTestKit, works without a transport" : ""
        return ZooKeeperError(.libraryMissing, operation: "connect", detail: detail + hint)
    }
}
