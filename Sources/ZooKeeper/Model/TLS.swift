/// The certificate and key files for a TLS connection. TLS is not supported.
///
/// ``ZooKeeperClient/connect(_:)`` throws ``ZooKeeperError/Code/unimplemented`` if the configuration enables TLS. Use a
/// local TLS proxy, such as stunnel, instead.
///
/// Debian builds the C library without TLS. Builds that include TLS make blocking calls that wait for the server, which
/// would stall every session in the process and the leases that depend on them.
public struct TLS: Hashable, Sendable {
    /// The PEM file that contains the CA certificates used to verify the servers.
    public var authorityFile: String
    /// The PEM file that contains this client's certificate.
    public var certificateFile: String
    /// The PEM file that contains this client's private key.
    public var keyFile: String
    /// The password for the private key, or an empty string if it has none.
    public var keyPassword: String

    /// Creates TLS settings from the given file paths.
    public init(authorityFile: String, certificateFile: String, keyFile: String, keyPassword: String = "") {
        self.authorityFile = authorityFile
        self.certificateFile = certificateFile
        self.keyFile = keyFile
        self.keyPassword = keyPassword
    }

    var validationError: ZooKeeperError {
        guard !authorityFile.isEmpty, !certificateFile.isEmpty, !keyFile.isEmpty else {
            return ZooKeeperError(
                .invalidArgument, operation: "connect",
                detail: "TLS requires authorityFile, certificateFile and keyFile")
        }
        return ZooKeeperError(
            .unimplemented, operation: "connect",
            detail: "TLS is not supported because the C library would block all sessions: use a TLS proxy on this host")
    }
}

extension TLS: CustomStringConvertible, CustomReflectable {
    /// The file paths, without the password.
    public var description: String { "TLS with \(authorityFile), \(certificateFile) and \(keyFile)" }

    /// A mirror with no children, so that `dump` does not reveal the password.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
