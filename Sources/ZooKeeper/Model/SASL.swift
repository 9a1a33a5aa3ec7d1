/// The settings for authenticating each of a client's connections with SASL.
///
/// ```swift
/// var configuration = ZooKeeperClient.Configuration(servers: "zk1:2281,zk2:2281,zk3:2281")
/// configuration.sasl = .kerberos()
/// ```
///
/// The client uses the system's Cyrus SASL library for DIGEST-MD5, and its MIT Kerberos library. SASL does not encrypt the
/// connection, so combine it with ``TLS``. See <doc:SecureConnections>.
public struct SASL: Hashable, Sendable {
    enum Mechanism: Hashable {
        case digestMD5(user: String, password: String)
        case kerberos(KerberosServer)
    }

    enum KerberosServer: Hashable {
        /// Each server's principal consists of this service and its host name.
        case service(String)
        case principal(String)
    }

    let mechanism: Mechanism
    /// Set only in the copy of the settings that a client passes to its transports.
    var scope: SASLScope?

    /// Authenticates with a user name and password from the servers' JAAS configuration.
    ///
    /// Use this mechanism only over TLS, because an eavesdropper can test guessed passwords against the exchange.
    public static func digestMD5(user: String, password: String) -> SASL {
        SASL(mechanism: .digestMD5(user: user, password: password))
    }

    /// Authenticates with Kerberos (GSSAPI).
    ///
    /// The ticket comes from the default credential cache, which `kinit` fills. For a service, set the environment
    /// variable `KRB5_CLIENT_KTNAME` to its keytab instead. The client then obtains and renews tickets for the keytab's
    /// first principal, and ignores the default cache. A session keeps the principal with which it first connected.
    ///
    /// - Parameter service: The first component of the servers' principal. The second is the host name in the connect
    ///   string.
    public static func kerberos(service: String = "zookeeper") -> SASL {
        SASL(mechanism: .kerberos(.service(service)))
    }

    /// Authenticates with Kerberos as ``kerberos(service:)`` does, to servers that all have the same principal. This
    /// corresponds to the Java client's `zookeeper.server.principal`.
    ///
    /// - Parameter serverPrincipal: A principal such as `zookeeper/ensemble@EXAMPLE.COM`. Without a realm, the
    ///   `default_realm` in `krb5.conf` applies.
    public static func kerberos(serverPrincipal: String) -> SASL {
        SASL(mechanism: .kerberos(.principal(serverPrincipal)))
    }

    var validationError: ZooKeeperError? {
        let values: KeyValuePairs<String, String> =
            switch mechanism {
            case .digestMD5(let user, let password): ["user name": user, "password": password]
            case .kerberos(.service(let service)): ["service name": service]
            case .kerberos(.principal(let principal)): ["server principal": principal]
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
        case .kerberos(.service(let service)): "SASL Kerberos for the service \(service)"
        case .kerberos(.principal(let principal)): "SASL Kerberos for the server principal \(principal)"
        }
    }

    /// A mirror with no children, so that `dump` does not reveal the password.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
