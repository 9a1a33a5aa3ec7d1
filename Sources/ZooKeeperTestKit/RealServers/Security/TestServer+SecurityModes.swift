#if Tools && canImport(Glibc)
import ZooKeeper

extension TestServer {
    /// The certificates that a TLS server uses and requires.
    public struct TLSMode: Hashable, Sendable {
        let requiresClientCertificate: Bool

        /// Only the server presents a certificate.
        public static let serverOnly = TLSMode(requiresClientCertificate: false)
        /// Each client must also present a certificate from the server's ``TestServer/authority``. Its subject becomes
        /// the client's `x509` identity.
        public static let mutual = TLSMode(requiresClientCertificate: true)
    }

    /// The SASL mechanism with which a server requires every client to authenticate.
    public struct SASLMode: Hashable, Sendable {
        enum Mechanism: Hashable {
            case digestMD5(users: [String: String])
            case kerberos(keytab: String, principal: String, configurationFile: String)
        }

        let mechanism: Mechanism

        /// Requires a user name and password.
        ///
        /// - Parameter users: The password of each user. There must be at least one user. A name may contain ASCII
        ///   letters, digits, `.`, `-` and `_`.
        public static func digestMD5(users: [String: String]) -> SASLMode {
            SASLMode(mechanism: .digestMD5(users: users))
        }

        /// Requires a ticket from a KDC that you run. A client's `sasl` identity is its principal without the host and
        /// the realm.
        ///
        /// - Parameters:
        ///   - keytab: The path of the keytab with the server's keys.
        ///   - principal: The server's principal, such as `zookeeper/localhost@SHOP.TEST`. Its host must be `localhost`
        ///     or `127.0.0.1`.
        ///   - configurationFile: The path of the `krb5.conf` that describes the realm.
        public static func kerberos(keytab: String, principal: String, configurationFile: String) -> SASLMode {
            let keytab = FileQueries.real.absolute(keytab)
            let file = FileQueries.real.absolute(configurationFile)
            return SASLMode(mechanism: .kerberos(keytab: keytab, principal: principal, configurationFile: file))
        }

        /// The service and the host in the server's Kerberos principal, if it has both.
        var kerberosName: (service: String, host: String)? {
            guard case .kerberos(_, let principal, _) = mechanism else { return nil }
            let parts = principal.prefix { $0 != "@" }.split(separator: "/")
            return parts.count == 2 ? (String(parts[0]), String(parts[1])) : nil
        }

        func validate() throws(TestKitError) {
            func invalid(_ reason: String) -> TestKitError { TestKitError(.invalidConfiguration, reason) }
            switch mechanism {
            case .digestMD5(let users):
                guard !users.isEmpty else { throw invalid("DIGEST-MD5 has no users; specify at least one.") }
                for (name, password) in users {
                    // A name is part of a key in the JAAS file, and keys cannot be quoted.
                    guard !name.isEmpty,
                        name.allSatisfy({ $0.isASCIILetterOrDigit || ".-_".contains($0) })
                    else {
                        throw invalid(
                            "\"\(name)\" is not a valid SASL user name; use ASCII letters, digits, '.', '-' and '_'.")
                    }
                    guard !password.isEmpty else {
                        throw invalid("The SASL user \(name) has an empty password; specify one.")
                    }
                }
            case .kerberos(let keytab, let principal, let configurationFile):
                guard ["localhost", "127.0.0.1"].contains(kerberosName?.host) else {
                    throw invalid(
                        "The Kerberos principal is \"\(principal)\"; it must have the form service/localhost@REALM.")
                }
                for file in [keytab, configurationFile] where !FileQueries.real.exists(file) {
                    throw invalid("The Kerberos file \(file) does not exist; create it before starting the server.")
                }
            }
        }
    }
}
#endif
