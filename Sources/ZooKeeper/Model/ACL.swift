/// An entry in a znode's access control list, which grants a set of permissions to an identity.
public struct ACL: Hashable, Sendable {
    /// The operations that an entry allows.
    public struct Permissions: OptionSet, Hashable, Sendable {
        /// The permissions as a ZooKeeper bit mask.
        public let rawValue: Int32
        /// Creates a set of permissions from a bit mask.
        public init(rawValue: Int32) { self.rawValue = rawValue }

        /// Permission to read the data and list the children.
        public static let read = Permissions(rawValue: 1 << 0)
        /// Permission to set the data.
        public static let write = Permissions(rawValue: 1 << 1)
        /// Permission to create children.
        public static let create = Permissions(rawValue: 1 << 2)
        /// Permission to delete children.
        public static let delete = Permissions(rawValue: 1 << 3)
        /// Permission to set the ACL.
        public static let admin = Permissions(rawValue: 1 << 4)
        /// All permissions.
        public static let all: Permissions = [.read, .write, .create, .delete, .admin]
    }

    /// The operations that the entry allows.
    public var permissions: Permissions
    /// The authentication scheme: `world`, `auth`, `digest`, `ip`, `x509`, `sasl`, or a custom scheme installed on the servers.
    public var scheme: String
    /// The user or host that the entry applies to, in the format that the scheme defines.
    ///
    /// The ID is `anyone` for the `world` scheme and empty for `auth`. For `digest`, use ``digest(_:user:password:)``
    /// to compute it. A `digest` ID that contains a plain-text password could never match a client, so it is rejected
    /// with ``ZooKeeperError/Code/invalidACL``.
    public var id: String

    /// Creates an entry from its parts. See ``open``, ``readable``, ``creator`` and ``digest(_:user:password:)`` for
    /// the common ones.
    public init(_ permissions: Permissions, scheme: String, id: String) {
        self.permissions = permissions
        self.scheme = scheme
        self.id = id
    }

    /// Grants all permissions to all clients.
    public static let open = ACL(.all, scheme: "world", id: "anyone")
    /// Grants read permission to all clients.
    public static let readable = ACL(.read, scheme: "world", id: "anyone")
    /// Grants all permissions to the authenticated user who creates the znode.
    ///
    /// If this is a lock's only entry, other users cannot join, inspect, revoke or break the lock.
    public static let creator = ACL(.all, scheme: "auth", id: "")

    /// Grants `permissions` to clients that authenticate with this name and password, as with
    /// ``Credential/digest(user:password:)``.
    ///
    /// ```swift
    /// var options = DistributedLock.Options()
    /// options.acl = [.digest(user: "shop", password: "secret"), .readable]
    /// ```
    ///
    /// Unlike ``creator``, this entry can specify a user other than the one who creates the znode.
    ///
    /// The password itself is not sent. The ``id`` consists of the user name and the Base64-encoded SHA-1 hash of the
    /// name and password. Servers expect this format unless they are configured to use another hash algorithm
    /// (`zookeeper.DigestAuthenticationProvider.digestAlg`).
    public static func digest(_ permissions: Permissions = .all, user: String, password: String) -> ACL {
        ACL(permissions, scheme: "digest", id: Digest.id(Credential.digest(user: user, password: password).data))
    }

    /// Grants `permissions` to clients that present a TLS certificate with this subject.
    ///
    /// The servers compare the subject as text, in the form that Java prints. `zklock doctor` shows that form. You can
    /// also pass what `openssl x509 -noout -subject -nameopt RFC2253` prints, such as `CN=alice,O=Shop`, and this method
    /// converts it. For a rare attribute such as `title`, the conversion assumes that the certificate uses a UTF8String.
    public static func x509(_ permissions: Permissions = .all, subject: String) -> ACL {
        ACL(permissions, scheme: "x509", id: DistinguishedName.javaForm(of: subject))
    }

    /// Grants `permissions` to clients that authenticate with ``SASL`` as this user.
    ///
    /// For Kerberos, the user is the client's principal as the servers shorten it, according to their settings
    /// `kerberos.removeHostFromPrincipal` and `kerberos.removeRealmFromPrincipal`.
    public static func sasl(_ permissions: Permissions = .all, user: String) -> ACL {
        ACL(permissions, scheme: "sasl", id: user)
    }

    /// Whether the entry applies to whichever client sets it.
    var includesEveryCaller: Bool { scheme == ACL.open.scheme || scheme == ACL.creator.scheme }

    /// The reason why the entry can never match a client, or `nil` if the servers may accept it. The message omits the
    /// ID, which may contain a password.
    var validationError: String? {
        if scheme.utf8.contains(0) || id.utf8.contains(0) {
            return "the scheme and the ID must not contain a NUL character"
        }
        switch scheme {
        case "digest" where !Digest.isID(id):
            return "a digest ID must contain a user name and a hash, not a plain-text password: "
                + "use ACL.digest(user:password:), or ACL.creator for the client's own user"
        case "world" where id != "anyone":
            return "the scheme 'world' allows only the ID 'anyone'"
        default:
            return nil
        }
    }
}

extension [ACL] {
    /// The permissions that all clients have.
    package var publicPermissions: ACL.Permissions { filter { $0.scheme == ACL.open.scheme }.grantedPermissions }

    /// The union of the permissions of all entries, regardless of which identities they apply to.
    var grantedPermissions: ACL.Permissions { reduce(into: []) { $0.formUnion($1.permissions) } }
}

extension ACL.Permissions {
    /// A human-readable list of the permission names.
    var names: String {
        let all: [(ACL.Permissions, String)] = [
            (.read, "read"), (.write, "write"), (.create, "create"), (.delete, "delete"), (.admin, "admin"),
        ]
        return all.filter { contains($0.0) }.map { "'\($0.1)'" }.joined(separator: ", ")
    }
}
