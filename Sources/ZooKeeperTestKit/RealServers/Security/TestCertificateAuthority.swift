#if Tools && canImport(Glibc)
import Glibc
public import ZooKeeper

/// A certificate authority for tests, which issues certificates with EC keys by running the `openssl` command.
///
/// ```swift
/// let authority = try await TestCertificateAuthority(in: server.directory)
/// let alice = try await authority.issueClientCertificate(subject: "CN=alice,O=Shop")
/// let configuration = ZooKeeperClient.Configuration(servers: "zk1:2281", tls: authority.tls(presenting: alice))
/// ```
///
/// Each TLS server has an ``TestServer/authority``. All methods may be called from any task.
public struct TestCertificateAuthority: Sendable {
    /// The PEM files of an issued certificate.
    public struct Certificate: Sendable {
        /// The subject, which is also the identity for an `x509` ACL entry.
        public let subject: String
        /// The path of the certificate.
        public let certificateFile: String
        /// The path of the private key.
        public let keyFile: String
        /// The path of a file that contains both the key and the certificate.
        public let combinedFile: String
        /// The password of the key, or an empty string if it is not encrypted.
        public let keyPassword: String
    }

    /// The path of the authority's own certificate, for use as `TLS.authorityFile`.
    public var certificateFile: String { directory + "/authority.pem" }
    private let directory: String

    /// Creates an authority that is unrelated to any other.
    ///
    /// - Parameter parent: An existing directory, in which the authority creates its own. Pass a server's
    ///   ``TestServer/directory`` to have the files removed with the server.
    /// - Throws: `directoryUnusable`, `spawnFailed` if `openssl` is missing or fails, or `CancellationError`.
    public init(in parent: String) async throws {
        let name = Self.uniqueName()
        directory = try Self.makeDirectory(FileQueries.real.absolute(parent) + "/authority-" + name)
        try ServerFiles.write(Self.authoritySettings, to: directory + "/openssl.cnf")
        try await OpenSSLCommand.run(
            ["req", "-x509", "-config", "openssl.cnf", "-extensions", "authority", "-days", "36500", "-nodes"]
                + Self.newKey + ["-keyout", "authority.key", "-out", "authority.pem"]
                + ["-subj", "/CN=Test authority \(name)"],
            in: directory)
    }

    /// Returns client settings that trust this authority and present `certificate`, if there is one.
    public func tls(presenting certificate: Certificate? = nil) -> TLS {
        guard let certificate else { return TLS(authorityFile: certificateFile) }
        return TLS(
            authorityFile: certificateFile, certificateFile: certificate.certificateFile, keyFile: certificate.keyFile,
            keyPassword: certificate.keyPassword)
    }

    /// Issues a certificate for a client.
    ///
    /// - Parameters:
    ///   - subject: Attributes separated by commas, such as `CN=alice,O=Shop`. A value cannot contain a comma.
    ///   - validity: The time until the certificate expires, up to 50 years. If it is negative, the certificate expired
    ///     that long ago.
    ///   - keyPassword: The password with which to encrypt the key, or an empty string to leave it unencrypted.
    /// - Throws: `invalidConfiguration`, or the same errors as ``init(in:)``.
    public func issueClientCertificate(
        subject: String = "CN=client", validFor validity: Duration = .seconds(365 * 86_400), keyPassword: String = ""
    ) async throws -> Certificate {
        try await issue(subject, "extendedKeyUsage = clientAuth", validity, keyPassword)
    }

    /// Issues a certificate for a server.
    ///
    /// - Parameters:
    ///   - subject: Attributes separated by commas, such as `CN=zk1,O=Shop`. A value cannot contain a comma.
    ///   - names: The host names and IP addresses that the certificate is valid for. There must be at least one.
    ///   - validity: The time until the certificate expires, up to 50 years. If it is negative, the certificate expired
    ///     that long ago.
    /// - Throws: `invalidConfiguration`, or the same errors as ``init(in:)``.
    public func issueServerCertificate(
        subject: String = "CN=server", names: [String] = ["localhost", "127.0.0.1"],
        validFor validity: Duration = .seconds(365 * 86_400)
    ) async throws -> Certificate {
        func isValid(_ name: String) -> Bool {
            !name.isEmpty && name.allSatisfy { $0.isASCIILetterOrDigit || ".-_:*".contains($0) }
        }
        guard !names.isEmpty, names.allSatisfy(isValid) else {
            throw TestKitError(
                .invalidConfiguration,
                "Cannot issue a certificate for the names \(names); specify one or more host names or IP addresses.")
        }
        let entries = names.map { name in
            (name.contains(":") || name.allSatisfy { $0.isNumber || $0 == "." } ? "IP:" : "DNS:") + name
        }
        let extensions = "extendedKeyUsage = serverAuth\nsubjectAltName = " + entries.joined(separator: ",")
        return try await issue(subject, extensions, validity, "")
    }

    private func issue(
        _ subject: String, _ extensions: String, _ validity: Duration, _ password: String
    ) async throws -> Certificate {
        let name = try Self.openSSLName(subject)
        let seconds = Int(min(max(validity, .seconds(Int32.min)), .seconds(Int32.max)).components.seconds)
        let day = 86_400
        guard seconds.magnitude <= 50 * 366 * day, !password.utf8.contains(where: { $0 == 0 || $0 == 10 }) else {
            throw TestKitError(
                .invalidConfiguration,
                "Cannot issue a certificate for \(subject): the validity must be within 50 years, and the key password "
                    + "must not contain a newline or NUL character.")
        }
        // Each certificate has its own directory and database, so that concurrent calls share no file that they write.
        let folder = try Self.makeDirectory(directory + "/" + Self.uniqueName())
        try ServerFiles.write(Self.issuerSettings + "\n" + extensions + "\n", to: folder + "/openssl.cnf")
        try ServerFiles.write("", to: folder + "/index")
        try ServerFiles.write(password + "\n", to: folder + "/password")
        let key = try await OpenSSLCommand.run(
            ["req", "-new", "-config", "../openssl.cnf", "-utf8", "-subj", name, "-keyout", "-", "-out", "request.pem"]
                + Self.newKey + (password.isEmpty ? ["-nodes"] : ["-passout", "file:password"]),
            in: folder)
        // Before OpenSSL 3.4, only the `ca` command accepts explicit dates.
        let now = time(nil)
        let certificate = try await OpenSSLCommand.run(
            ["ca", "-batch", "-config", "openssl.cnf", "-in", "request.pem", "-preserveDN", "-notext"]
                + ["-startdate", Self.date(now + min(0, seconds) - day), "-enddate", Self.date(now + seconds)],
            in: folder)
        let issued = Certificate(
            subject: subject, certificateFile: folder + "/certificate.pem", keyFile: folder + "/key.pem",
            combinedFile: folder + "/combined.pem", keyPassword: password)
        try ServerFiles.write(certificate, to: issued.certificateFile)
        try ServerFiles.write(key, to: issued.keyFile)
        try ServerFiles.write(key + certificate, to: issued.combinedFile)
        return issued
    }

    /// Converts `CN=alice,O=Shop` to `/O=Shop/CN=alice`.
    private static func openSSLName(_ subject: String) throws(TestKitError) -> String {
        let attributes = subject.split(separator: ",", omittingEmptySubsequences: false)
        guard !subject.utf8.contains(0), attributes.allSatisfy({ $0.split(separator: "=", maxSplits: 1).count == 2 })
        else {
            throw TestKitError(
                .invalidConfiguration, "\"\(subject)\" is not a certificate subject; use the form CN=alice,O=Shop.")
        }
        return attributes.reversed().map { "/" + $0.map { "/+\\".contains($0) ? "\\\($0)" : "\($0)" }.joined() }
            .joined()
    }

    private static func date(_ time: time_t) -> String {
        var time = time
        var parts = tm()
        var text = [CChar](repeating: 0, count: 32)
        gmtime_r(&time, &parts)
        let length = strftime(&text, text.count, "%Y%m%d%H%M%SZ", &parts)
        return String(decoding: text.prefix(length).map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    private static func uniqueName() -> String { String(UInt64.random(in: 0 ... .max), radix: 36) }

    private static func makeDirectory(_ path: String) throws(TestKitError) -> String {
        guard mkdir(path, 0o700) == 0 else { throw ServerFiles.failure("create", path) }
        return path
    }

    private static let newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]

    private static let authoritySettings = """
        [req]
        distinguished_name = name
        [name]
        [authority]
        basicConstraints = critical,CA:TRUE
        keyUsage = critical,keyCertSign
        subjectKeyIdentifier = hash

        """

    /// The settings of the `ca` command. The last section is completed for each certificate.
    private static let issuerSettings = """
        [ca]
        default_ca = issuer
        [issuer]
        certificate = ../authority.pem
        private_key = ../authority.key
        database = index
        rand_serial = yes
        new_certs_dir = .
        default_md = sha256
        policy = policy
        x509_extensions = extensions
        [policy]
        commonName = optional
        [extensions]
        basicConstraints = CA:FALSE
        """
}
#endif
