/// The settings for authenticating each of a client's connections with SASL.
///
/// ```swift
/// var configuration = ZooKeeperClient.Configuration(servers: "zk1:2281,zk2:2281,zk3:2281")
/// configuration.sasl = .kerberos()
/// ```
///
/// The client uses the system's Cyrus SASL library. SASL does not encrypt the connection, so combine it with ``TLS``.
/// See <doc:SecureConnections>.
public struct SASL: Hashable, Sendable {
    enum Mechanism: Hashable {
        case digestMD5(user: String, password: String)
        case kerberos(service: String)
    }

    let mechanism: Mechanism

    /// Authenticates with a user name and password from the servers' JAAS configuration.
    ///
    /// Use this mechanism only over TLS, because an eavesdropper can test guessed passwords against the exchange.
    public static func digestMD5(user: String, password: String) -> SASL {
        SASL(mechanism: .digestMD5(user: user, password: password))
    }

    /// Authenticates with Kerberos (GSSAPI).
    ///
    /// The ticket comes from the default credential cache, which `kinit` fills. For a service, set the environment
    /// variable `KRB5_CLIENT_KTNAME` to its keytab instead, and the Kerberos library obtains and renews the tickets.
    ///
    /// - Parameter service: The first component of the servers' principal. The second is the host name in the connect
    ///   string.
    public static func kerberos(service: String = "zookeeper") -> SASL {
        SASL(mechanism: .kerberos(service: service))
    }

    var validationError: ZooKeeperError? {
        let values: KeyValuePairs<String, String> =
            switch mechanism {
            case .digestMD5(let user, let password): ["user name": user, "password": password]
            case .kerberos(let service): ["service name": service]
            }
        let invalid = values.first { !(1...1024).contains($0.value.utf8.count) || $0.value.utf8.contains(0) }
        return invalid.map {
            ZooKeeperError(
                .invalidArgument, operation: "connect",
                detail: "the SASL \($0.key) must have 1 to 1024 bytes and no NUL character")
        }
    }
}

extension SASL: CustomStringConvertible, CustomReflectable {
    /// The mechanism and the user or service, without the password.
    public var description: String {
        switch mechanism {
        case .digestMD5(let user, _): "SASL DIGEST-MD5 as \(user)"
        case .kerberos(let service): "SASL Kerberos for the service \(service)"
        }
    }

    /// A mirror with no children, so that `dump` does not reveal the password.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
