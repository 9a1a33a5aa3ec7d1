#if canImport(Glibc)
internal import CZooKeeperSupport
import _ZooKeeperMutex

/// Creates TLS connections with one client's settings. It reads the files for each connection, and decodes them again
/// only if they have changed.
final class TLSConnector: Sendable {
    private struct Identity {
        var files: [CertificateFile]
        var chain: CertificateBundle
        var key: CertificateBundle
    }

    let settings: TLS
    let library: OpenSSL
    private let identity = Locked<Identity?>(nil)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(_ settings: TLS) throws(ZooKeeperError) {
        self.settings = settings
        library = try .shared()
    }

    /// Returns a new connection, which the caller must free. This call can block.
    func makeConnection() throws(ConnectionFailure) -> OpaquePointer {
        let context = try TrustContext.shared(for: settings, library: library)
        let identity = settings.certificateFile.isEmpty ? nil : try currentIdentity()
        guard let connection = withExtendedLifetime(context, { library.SSL_new(context.pointer) }) else {
            throw .tls("cannot initialize OpenSSL (\(library.takeFailure().reason))")
        }
        if let identity, let failure = present(identity, on: connection) {
            library.SSL_free(connection)
            throw failure
        }
        return connection
    }

    private func currentIdentity() throws(ConnectionFailure) -> Identity {
        let certificate = try CertificateFile(settings.certificateFile, role: "certificate file")
        let isCombined = settings.keyFile.isEmpty || settings.keyFile == settings.certificateFile
        let files = isCombined ? [certificate] : [certificate, try CertificateFile(settings.keyFile, role: "key file")]
        return try identity.withLock { [library, password = settings.keyPassword] cached throws(ConnectionFailure) in
            if let cached, cached.files == files { return cached }
            let chain = try CertificateBundle(
                certificate, contents: isCombined ? [.certificates, .key] : .certificates, password: password,
                library: library)
            let key =
                isCombined
                ? chain : try CertificateBundle(files[1], contents: .key, password: password, library: library)
            let identity = Identity(files: files, chain: chain, key: key)
            cached = identity
            return identity
        }
    }

    /// Returns the reason if the connection cannot use `identity`.
    private func present(_ identity: Identity, on connection: OpaquePointer) -> ConnectionFailure? {
        defer { withExtendedLifetime(identity) {} }
        let certificates = identity.chain.certificates
        let certificateFile = identity.files[0]
        guard library.X509_check_private_key(certificates.first, identity.key.key) == 1 else {
            library.ERR_clear_error()
            let keyFile = identity.files[identity.files.count - 1]
            return .tls("the key in \(keyFile.path) does not match the certificate in \(certificateFile.path)")
        }
        // Without a chain, OpenSSL looks for the issuers among the authorities.
        let chain = certificates.count > 1 ? library.OPENSSL_sk_new_null() : nil
        defer { library.OPENSSL_sk_free(chain) }
        for issuer in certificates.dropFirst() { _ = library.OPENSSL_sk_push(chain, issuer) }
        library.ERR_clear_error()
        let replacesExisting: Int32 = 1
        let status = library.SSL_use_cert_and_key(
            connection, certificates.first, identity.key.key, chain, replacesExisting)
        if status == 1 { return nil }
        let failure = library.takeFailure()
        // These numbers are in `<openssl/sslerr.h>`.
        let weakIssuerKey = 397
        let weakHash = 398
        let weakKey = 399
        let problem =
            switch failure.number {
            case weakKey:
                "its key is too weak for OpenSSL; reissue it with an EC key, or an RSA key of at least 2048 bits"
            case weakIssuerKey:
                "the key of one of its issuers is too weak for OpenSSL; obtain it from another authority"
            case weakHash: "it is signed with a weak hash such as SHA-1, which OpenSSL rejects; reissue it with SHA-256"
            default: "OpenSSL cannot use it for TLS"
            }
        return certificateFile.failure("\(problem) (\(failure.reason))")
    }
}
#endif
