/// A credential that authenticates a client so that it can access znodes protected by an ACL.
public struct Credential: Hashable, Sendable {
    /// The authentication scheme: `digest`, or a custom scheme installed on the servers.
    public var scheme: String
    /// The credential, in the format that the scheme defines. The maximum size is 64 KiB.
    public var data: [UInt8]

    /// Creates a credential for any scheme. For a user name and password, use ``digest(user:password:)``.
    public init(scheme: String, data: [UInt8]) {
        self.scheme = scheme
        self.data = data
    }

    /// Creates a credential from a user name and password.
    ///
    /// The servers do not verify the password when the client authenticates. They compare a hash of the name and
    /// password with the ACL of each znode that the client accesses, so a wrong password is detected only when a
    /// request fails with ``ZooKeeperError/Code/notAuthorized``. The name and password are sent in plain text unless
    /// the connection is encrypted.
    ///
    /// A client rejects the credential if the user or the password is empty, or if the user is in quotes.
    public static func digest(user: String, password: String) -> Credential {
        Credential(scheme: "digest", data: [UInt8]("\(user):\(password)".utf8))
    }

    /// The user and the password, if this is a digest credential that has both.
    var digestLogin: (user: String, password: ArraySlice<UInt8>)? {
        guard scheme == "digest", let colon = data.firstIndex(of: UInt8(ascii: ":")) else { return nil }
        return (String(decoding: data[..<colon], as: UTF8.self), data[(colon + 1)...])
    }

    var passwordFlaw: PasswordFlaw? { digestLogin.flatMap { PasswordFlaw($0.password) } }

    var validationError: ZooKeeperError? {
        guard !scheme.isEmpty, !scheme.utf8.contains(0) else {
            return ZooKeeperError(
                .invalidArgument, operation: "authenticate", detail: "the scheme is empty or contains a NUL character")
        }
        guard data.count <= 64 * 1024 else {
            return ZooKeeperError(.dataTooLarge, operation: "authenticate", detail: "the credential exceeds 64 KiB")
        }
        return loginProblem.map { ZooKeeperError(.invalidArgument, operation: "authenticate", detail: $0) }
    }

    /// The servers accept every digest, so a login that a template has mangled would become another identity.
    private var loginProblem: String? {
        guard scheme == "digest" else { return nil }
        guard let (user, bytes) = digestLogin else {
            return "a digest credential must have the form user:password: use Credential.digest(user:password:)"
        }
        guard !user.unquoted.isEmpty, !String(decoding: bytes, as: UTF8.self).unquoted.isEmpty else {
            return "the user or the password of a digest credential is empty, so any client could guess it: "
                + "set both, or remove the credential"
        }
        return user.quotedUserProblem
    }
}

extension Credential: CustomStringConvertible, CustomReflectable {
    /// The scheme, without the secret.
    public var description: String { "credential of scheme \(scheme)" }

    /// A mirror with no children, so that `dump` does not reveal the secret.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
