import ArgumentParser
import Glibc
import ZooKeeper

/// The options that encrypt the connection. Each option takes precedence over its environment variable.
struct TLSOptions: ParsableArguments {
    @Flag(help: "Connect with TLS (default: $ZKLOCK_TLS). The other --tls options imply this one.")
    var tls = false

    @Option(
        name: .customLong("tls-ca"),
        help: .init(
            "A PEM, DER or PKCS #12 file with the authorities that may sign the servers' certificates "
                + "(default: $ZKLOCK_TLS_CA, or the system's trust store).",
            valueName: "file"), completion: .file())
    var authority: String?

    @Option(
        name: .customLong("tls-ca-password-file"),
        help: .init(
            "A file that contains the password of a PKCS #12 --tls-ca on its first line (default: "
                + "$ZKLOCK_TLS_CA_PASSWORD_FILE; without a file, the password is read from $ZKLOCK_TLS_CA_PASSWORD).",
            valueName: "file"), completion: .file())
    var authorityPasswordFile: String?

    @Option(
        name: .customLong("tls-cert"),
        help: .init(
            "A PEM, DER or PKCS #12 file with the client certificate (default: $ZKLOCK_TLS_CERT).", valueName: "file"),
        completion: .file())
    var certificate: String?

    @Option(
        name: .customLong("tls-key"),
        help: .init(
            "A file with the certificate's private key (default: $ZKLOCK_TLS_KEY, or the certificate file).",
            valueName: "file"), completion: .file())
    var key: String?

    @Option(
        name: .customLong("tls-key-password-file"),
        help: .init(
            "A file that contains the password of the key or its PKCS #12 store on its first line (default: "
                + "$ZKLOCK_TLS_KEY_PASSWORD_FILE; without a file, the password is read from $ZKLOCK_TLS_KEY_PASSWORD).",
            valueName: "file"), completion: .file())
    var keyPasswordFile: String?

    /// Whether an option or environment variable turns TLS on or off. Reading the settings may still fail.
    var isSpecified: Bool {
        tls || authority != nil || hasCertificate || Environment["ZKLOCK_TLS"] != nil
            || Environment["ZKLOCK_TLS_CA"] != nil
    }

    /// Whether an option or environment variable specifies a client certificate.
    var hasCertificate: Bool { certificate != nil || Environment["ZKLOCK_TLS_CERT"] != nil }

    /// Returns the settings, or `nil` for a plain connection. Call this only once, since the password file may be a
    /// pipe.
    ///
    /// - Throws: `ValidationError` if the settings conflict or a file cannot be read.
    func settings(_ environment: Setting.Lookup = Environment.bytes) throws -> TLS? {
        let authority = Setting("--tls-ca", authority, or: "ZKLOCK_TLS_CA", in: environment)
        let certificate = Setting("--tls-cert", certificate, or: "ZKLOCK_TLS_CERT", in: environment)
        let key = Setting("--tls-key", key, or: "ZKLOCK_TLS_KEY", in: environment)
        let passwordFile = Setting(
            "--tls-key-password-file", keyPasswordFile, or: "ZKLOCK_TLS_KEY_PASSWORD_FILE", in: environment)
        let password = passwordFile ?? Setting("ZKLOCK_TLS_KEY_PASSWORD", in: environment)
        let authorityPasswordFile = Setting(
            "--tls-ca-password-file", authorityPasswordFile, or: "ZKLOCK_TLS_CA_PASSWORD_FILE", in: environment)
        let authorityPassword = authorityPasswordFile ?? Setting("ZKLOCK_TLS_CA_PASSWORD", in: environment)

        let given = [authority, authorityPassword, certificate, key, password].compactMap { $0 }
        if !tls, !given.contains(where: \.isOption) {
            let isEnabled = try Setting("ZKLOCK_TLS", in: environment)?.boolean()
            if isEnabled == false, let other = given.first {
                throw ValidationError("ZKLOCK_TLS turns TLS off, but \(other.source) is set: unset one of them")
            }
            guard isEnabled == true || !given.isEmpty else { return nil }
        }
        if certificate == nil, let other = key ?? password {
            throw ValidationError("\(other.source) needs a client certificate: set --tls-cert or ZKLOCK_TLS_CERT")
        }
        if authority == nil, let authorityPassword {
            throw ValidationError("\(authorityPassword.source) needs an authority file: set --tls-ca or ZKLOCK_TLS_CA")
        }
        var settings = TLS(
            authorityFile: try authority.map(Self.regularFile) ?? "",
            certificateFile: try certificate.map(Self.regularFile) ?? "", keyFile: try key.map(Self.regularFile) ?? "",
            keyPassword: try password.map { try Self.password($0, isFile: passwordFile != nil) } ?? "")
        settings.authorityPassword =
            try authorityPassword.map { try Self.password($0, isFile: authorityPasswordFile != nil) } ?? ""
        return settings
    }

    private static func regularFile(_ setting: Setting) throws -> String {
        let file = try setting.fileName()
        var status = stat()
        guard stat(file, &status) == 0, access(file, R_OK) == 0 else { throw setting.unreadableFile() }
        guard status.st_mode & S_IFMT == S_IFREG else {
            throw ValidationError(
                "\(setting.source): \(file) is not a regular file: specify a file that zklock can read again for "
                    + "each connection")
        }
        return file
    }

    /// Unlike in a credential, spaces and quotes are significant, as they are for `openssl -passin`.
    private static func password(_ setting: Setting, isFile: Bool) throws -> String {
        let source = isFile ? setting.text : setting.source
        let text = try SavedText.requiredText(isFile ? setting.fileContents() : setting.bytes, in: source)
        let password = String(text.unicodeScalars.drop { $0 == "\u{FEFF}" }.prefix { $0 != "\n" && $0 != "\r" })
        guard !password.isEmpty else {
            throw ValidationError(
                "\(source) has no password on its first line: expected the password of a TLS key or store")
        }
        return password
    }
}
