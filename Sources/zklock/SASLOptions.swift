import ArgumentParser
import ZooKeeper

/// The options that authenticate with SASL. An option for one mechanism overrides the variables for the other.
struct SASLOptions: ParsableArguments {
    @Option(
        help: .init(
            "Authenticate with SASL DIGEST-MD5, using the user:password on the first line of this file "
                + "(default: $ZKLOCK_SASL_FILE; without a file, user:password is read from $ZKLOCK_SASL).",
            valueName: "file"), completion: .file())
    var saslFile: String?

    @Flag(
        help: .init(
            "Authenticate with Kerberos, using the ticket from kinit or the keytab in $KRB5_CLIENT_KTNAME "
                + "or krb5.conf (default: $ZKLOCK_KERBEROS)."))
    var kerberos = false

    @Option(
        help: .init(
            "The service name in the servers' Kerberos principal (default: $ZKLOCK_KERBEROS_SERVICE, or zookeeper). "
                + "Implies --kerberos.",
            valueName: "name"))
    var kerberosService: String?

    @Option(
        help: .init(
            "The Kerberos principal that all servers share, instead of one for each host "
                + "(default: $ZKLOCK_KERBEROS_SERVER_PRINCIPAL). Implies --kerberos.",
            valueName: "principal"))
    var kerberosServerPrincipal: String?

    @Option(
        help: .init(
            "The Kerberos principal to authenticate as (default: $ZKLOCK_KERBEROS_CLIENT_PRINCIPAL, or the principal "
                + "of the keytab's first entry or of the ticket). Implies --kerberos.",
            valueName: "principal"))
    var kerberosClientPrincipal: String?

    /// Whether an option or environment variable selects a mechanism. Reading its settings may still fail.
    var isSpecified: Bool {
        // A conflict counts too, so that `settings` gets to report it.
        do { return try mechanism(Environment.bytes) != nil } catch { return true }
    }

    /// Returns the settings, or `nil` to connect without SASL. Call this only once, since the file may be a pipe.
    ///
    /// - Throws: `ValidationError` if the settings conflict, or the user and password cannot be read.
    func settings(_ environment: Setting.Lookup = Environment.bytes) throws -> SASL? {
        switch try mechanism(environment) {
        case nil: nil
        case .kerberos(let settings): settings
        case .digestFile(let file): try SASL(saved: file.fileContents(), in: file.fileName())
        case .digest(let variable): try SASL(saved: variable.bytes, in: variable.source)
        }
    }

    private enum Mechanism {
        case digestFile(Setting), digest(Setting), kerberos(SASL)
    }

    /// Returns the selected mechanism, or `nil` for no SASL. Any Kerberos variable selects Kerberos, unless
    /// `ZKLOCK_KERBEROS` is false or `--sasl-file` is given.
    private func mechanism(_ environment: Setting.Lookup) throws -> Mechanism? {
        let file = Setting("--sasl-file", saslFile, or: "ZKLOCK_SASL_FILE", in: environment)
        let service = Setting("--kerberos-service", kerberosService, or: "ZKLOCK_KERBEROS_SERVICE", in: environment)
        let principal = Setting(
            "--kerberos-server-principal", kerberosServerPrincipal, or: "ZKLOCK_KERBEROS_SERVER_PRINCIPAL",
            in: environment)
        let client = Setting(
            "--kerberos-client-principal", kerberosClientPrincipal, or: "ZKLOCK_KERBEROS_CLIENT_PRINCIPAL",
            in: environment)
        let details = [service, principal, client].compactMap { $0 }
        if kerberos || details.contains(where: \.isOption) {
            guard saslFile == nil else { throw ValidationError("use either --sasl-file or --kerberos, not both") }
            return .kerberos(try Self.kerberos(service: service, principal: principal, client: client?.text.unquoted))
        }
        if let file, file.isOption { return .digestFile(file) }

        let digest = file ?? Setting("ZKLOCK_SASL", in: environment)
        let flag = Setting("ZKLOCK_KERBEROS", in: environment)
        guard try flag?.boolean() ?? !details.isEmpty, let selector = flag ?? details.first else {
            return file.map(Mechanism.digestFile) ?? digest.map(Mechanism.digest)
        }
        if let digest {
            throw ValidationError(
                "\(digest.source) and \(selector.source) select different SASL mechanisms: unset one of them")
        }
        return .kerberos(try Self.kerberos(service: service, principal: principal, client: client?.text.unquoted))
    }

    private static func kerberos(service: Setting?, principal: Setting?, client: String?) throws -> SASL {
        if client == nil { try Environment.rejectEmpty("ZKLOCK_KERBEROS_CLIENT_PRINCIPAL") }
        // These two are alternatives. An option overrides a variable, but two options or two variables conflict.
        if let service, let principal, service.isOption == principal.isOption {
            throw ValidationError("use either \(service.source) or \(principal.source), not both")
        }
        if let principal, service?.isOption != true {
            return .kerberos(serverPrincipal: principal.text.unquoted, clientPrincipal: client)
        }
        return service.map { .kerberos(service: $0.text.unquoted, clientPrincipal: client) }
            ?? .kerberos(clientPrincipal: client)
    }
}
